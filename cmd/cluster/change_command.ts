/** Definitions of the membership commands that `xenon cluster` and `xenon raft` share. */
import type { ChangeCommand, ChangeVerb } from "./change.ts";
import { commonOf, examples, type Found, parseNode, parseNodes, type Tree } from "../arguments.ts";

const waitHelp: Readonly<Record<ChangeVerb, string>> = {
  add: "Wait until the nodes vote and replicate (up to --timeout, default 60 s)",
  addidle: "Wait until the nodes replicate (up to --timeout, default 60 s)",
  remove: "Wait until the nodes are removed (up to --timeout, default 60 s)",
  removeidle: "Wait until the nodes are removed (up to --timeout, default 60 s)",
};

/** Adds one membership command to a group. `kind` is also its name. */
export function addChange<Kind extends ChangeVerb>(
  group: Tree,
  found: Found<ChangeCommand<Kind>>,
  { kind, description }: { readonly kind: Kind; readonly description: string },
): void {
  const line = `xenon ${group.name()} ${kind}`;
  // Commander infers argument types from the name, which therefore must not be generic.
  const command = group.command(kind as ChangeVerb)
    .description(description)
    .argument("<nodes>", "Comma-separated agents, each HOST or HOST:PORT", parseNodes)
    .option("--wait", waitHelp[kind], false);
  if (kind === "add") {
    command.option("--alone", "Bootstrap a single-node cluster")
      .option("--dry-run", "Show the existing replication and the planned changes; change nothing")
      .option(
        "--primary <node>",
        "The server with the correct data, if that is ambiguous",
        parseNode,
      )
      .option("--enable-gtid", "Enable GTIDs online first; requires two runs")
      .option("--yes", "Confirm the second run of --enable-gtid")
      .option("--ignore-managers", "Continue even if keepalived or another manager is running");
  }
  command
    .addHelpText("after", examples(`${line} 10.0.0.2:8801,10.0.0.3:8801 --wait`))
    .action((nodes, { wait }, self) => {
      const { wait: _, ...given } = self.opts();
      found({ kind, nodes, wait, ...given, common: commonOf(self) });
    });
}
