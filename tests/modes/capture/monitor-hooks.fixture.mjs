// Runs in the simulation thread, and collects the commands of the latest run.
const commands = [];

export function onExecuted(command) {
  // The simulator runs a new lock twice, and discards the first run.
  if (command.atMs < commands.at(-1)?.atMs) commands.length = 0;
  commands.push(command);
}

export const report = () => commands.splice(0);
