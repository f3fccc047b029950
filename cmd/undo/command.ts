/** The command line of `xenon undo`. */
import { command } from "../command.ts";
import { undoOptions } from "./options.ts";

export const undoCommand = command({
  name: "undo",
  description: "Reverse the row changes of one transaction, and keep later work",
  examples: [
    "xenon undo 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301",
    "xenon undo 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301 --dry-run -o json",
  ],
  options: undoOptions,
  async run(context, options, [gtid]) {
    return await (await context.services.loadUndo()).undo(context, options, gtid);
  },
});
