/** The command line of `xenon undo`. */
import { command } from "../command.ts";
import { selectionOf, undoOptions } from "./options.ts";

export const undoCommand = command({
  name: "undo",
  description: "Reverse the row changes of transactions, and keep other work",
  examples: [
    "xenon undo 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301",
    "xenon undo 3e11fa47-71ca-11e1-9e33-c80aa9429562:2301-7300 --column price",
    "xenon undo --from 14:02 --to 14:15 --table shop.orders --dry-run",
  ],
  options: undoOptions,
  async run(context, options, [gtids]) {
    const selection = selectionOf(gtids, options, context.env.date());
    return await (await context.services.loadUndo()).undo(context, options, selection);
  },
});
