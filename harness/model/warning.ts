/** Begins a note that the summary always shows, although it does not fail the run. */
export const WARNING = "Warning:";
