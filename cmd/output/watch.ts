/** `--watch`: repeats a command's output until the user quits. */
import { explain, type Outcome, success } from "../exit.ts";
import type { CommandContext } from "../ports.ts";

/** Errors are displayed too and do not end the loop. */
export async function watch(
  read: () => Promise<Outcome>,
  everyMs: number,
  { programs, world }: CommandContext,
): Promise<Outcome> {
  using pages = await programs.openPages();
  const rest = () => world.sleep(everyMs).then(() => "rested");
  do {
    const page = await pages.until(read().catch(explain));
    if (page === null) break;
    pages.show(page);
  } while (await pages.until(rest()) !== null);
  return success("");
}
