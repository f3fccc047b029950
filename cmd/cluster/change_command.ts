/** The words that change the cluster, which `xenon cluster` and `xenon raft` share. */
import type { ChangeCommand, ChangeVerb } from "./change.ts";
import { commonOf, examples, type Found, parseNode, parseNodes, type Tree } from "../arguments.ts";

const waitHelp: Readonly<Record<ChangeVerb, string>> = {
  add: "Until they have their vote and follow; up to --timeout, else 60 s",
  addidle: "Until they follow; up to --timeout, else 60 s",
  remove: "Until they are no members any more; up to --timeout, else 60 s",
  removeidle: "Until they are no members any more; up to --timeout, else 60 s",
};

/** Adds one of them to a group; `kind` is also the word that is typed. */
export function addChange<Kind extends ChangeVerb>(
  group: Tree,
  found: Found<ChangeCommand<Kind>>,
  { kind, description }: { readonly kind: Kind; readonly description: string },
): void {
  const words = `xenon ${group.name()} ${kind}`;
  // Its type of arguments is read off the word, which must not be generic for that.
  const command = group.command(kind as ChangeVerb)
    .description(description)
    .argument("<nodes>", "Agents as HOST or HOST:PORT, separated by commas", parseNodes)
    .option("--wait", waitHelp[kind], false);
  if (kind === "add") {
    command.option("--alone", "Found a cluster of this node only")
      .option("--dry-run", "Print the existing replication and every change; change nothing")
      .option(
        "--primary <node>",
        "The server with the correct data, if that is ambiguous",
        parseNode,
      )
      .option("--enable-gtid", "First turn gtid_mode on without a restart; takes two runs")
      .option("--yes", "Confirm the second run of --enable-gtid")
      .option("--ignore-managers", "Continue although keepalived or another manager is running");
  }
  command
    .addHelpText("after", examples(`${words} 10.0.0.2:8801,10.0.0.3:8801 --wait`))
    .action((nodes, { wait }, self) => {
      const { wait: _, ...given } = self.opts();
      found({ kind, nodes, wait, ...given, common: commonOf(self) });
    });
}
