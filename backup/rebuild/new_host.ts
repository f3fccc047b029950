/** What a rebuild tells a host that is not a member yet. */
import { isEmpty, parse } from "../../mysql/gtid.ts";
import { hasTables } from "../physical/table_list.ts";
import type { Host, LocalNode } from "../job/ports.ts";

/** The command with the options that a new host needs. */
export function rebuildCommand(from: string | null, force: boolean): string {
  return `xenon mysql rebuildme${from === null ? "" : ` --from=${from}`}${force ? " --force" : ""}`;
}

/** For a host that knows no member. The command is complete, apart from that address. */
export async function unknownClusterProblem(
  host: Pick<Host, "tables">,
  { position, holdsData }: Pick<LocalNode, "position"> & { readonly holdsData: boolean },
): Promise<string> {
  const problem = (force: boolean, effect = "") =>
    "This node is not in a cluster yet, and knows no member: run " +
    `"${rebuildCommand("MEMBER", force)}", with the address of any member, preferably a replica` +
    effect;
  if (!holdsData) return problem(false);
  if (position === null) {
    return problem(true, "; --force keeps the old data, which cannot be checked without MySQL");
  }
  // A newly initialized server has transactions for its accounts, but no tables.
  const isNew = !isEmpty(parse(position)) &&
    await host.tables().then((list) => !hasTables(list), () => false);
  return isNew
    ? problem(true, "; --force saves the transactions of this server, which has no tables")
    : problem(false);
}
