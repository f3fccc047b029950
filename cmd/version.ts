/** `xenon version`: command definition and runner. */
import { type Outcome, success } from "./exit.ts";
import { printFacts } from "./output/facts.ts";
import { gather } from "./calls/gather.ts";
import { tableOf, versionColumns } from "./cluster/node_tables.ts";
import { factsDeadlineMs, openCluster } from "./calls/open.ts";
import type { CommandContext } from "./ports.ts";
import type { CommonOptions, FactsForm } from "./options.ts";
import { commonOf, examples, type Found, outputOption, type Tree } from "./arguments.ts";

export type VersionCommand =
  & { readonly group: "version" }
  & (
    | { readonly kind: "own" }
    | { readonly kind: "all"; readonly form: FactsForm; readonly common: CommonOptions }
  );

export function addVersion(tree: Tree, found: Found<VersionCommand>): void {
  tree.command("version").description("Print the xenon version")
    .option("--all", "Show the xenon and MySQL versions of every node", false)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon version", "xenon version --all"))
    .action(({ all, output }, self) =>
      found(
        all
          ? { group: "version", kind: "all", form: output ?? "usual", common: commonOf(self) }
          : { group: "version", kind: "own" },
      )
    );
}

export async function runVersion(
  command: VersionCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world } = around;
  if (command.kind === "own") return success(`xenon ${world.version}\n`);
  const cluster = await openCluster(command.common, around);
  const { nodes } = await gather(cluster, factsDeadlineMs(command.common));
  const versions = nodes.map((node) => ({
    id: node.id,
    xenon: "ok" in node ? node.ok.agentVersion : null,
    mysql: "ok" in node ? node.ok.mysql.version : null,
  }));
  const facts = {
    table: tableOf(versionColumns, nodes, { wide: false }),
    value: { program: world.version, versions },
    complete: nodes.every((node) => "ok" in node),
  };
  return printFacts(facts, { form: command.form, world });
}
