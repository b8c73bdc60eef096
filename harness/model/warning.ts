/** Begins a note that the summary always shows, although it does not fail the run. The verdict line of a pass repeats its first sentence. */
export const WARNING = "Warning:";
