/** Command definitions of `xenon errant`. */
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseNode,
  parseNodes,
  type Tree,
} from "../arguments.ts";

interface Listing {
  readonly form: FactsForm;
  /** The agents to compare with, outside a cluster. */
  readonly others: readonly string[];
}

export type ErrantCommand =
  & { readonly group: "errant"; readonly common: CommonOptions }
  & (
    | ({ readonly kind: "list" } & Listing)
    /** A null node means all members for `show`, and the local node otherwise. */
    | ({ readonly kind: "show"; readonly node: string | null } & Listing)
    | { readonly kind: "accept"; readonly node: string | null; readonly force: boolean }
    | { readonly kind: "rebuild"; readonly node: string | null; readonly dryRun: boolean }
  );

const withText = "Outside a cluster: agents to compare with, such as the source's";

export function addErrant(tree: Tree, found: Found<ErrantCommand>): void {
  const group = "errant";
  const errant = tree.command(group)
    .description("Inspect and resolve errant transactions on replicas")
    .addHelpText("after", examples("xenon errant list", "xenon errant show db2"));
  errant.command("list", { isDefault: true })
    .description("List errant transactions with their time, tables and statement")
    .option("--with <nodes>", withText, parseNodes)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon errant list", "xenon errant list -o json"))
    .action(({ output, with: others = [] }, self) =>
      found({ group, kind: "list", others, form: output ?? "usual", common: commonOf(self) })
    );
  errant.command("show")
    .description("Show errant transactions in full, and how to resolve them")
    .argument("[node]", "The replica (default: all members)", parseNode)
    .option("--with <nodes>", withText, parseNodes)
    .addOption(outputOption())
    .addHelpText("after", examples("xenon errant show", "xenon errant show db2"))
    .action((node, { output, with: others = [] }, self) => {
      const form = output ?? "usual";
      found({ group, kind: "show", node: node ?? null, others, form, common: commonOf(self) });
    });
  errant.command("accept")
    .summary("Inject empty transactions on the primary and compare checksums")
    .description(
      "Commit a replica's errant GTIDs as empty transactions on the primary, then compare the " +
        "checksums of the affected tables. The replica may become primary again only if they match",
    )
    .argument("[node]", "The replica (default: this host)", parseNode)
    .option("--force", "Skip the checksums; the replica may become primary with its current data")
    .addHelpText("after", examples("xenon errant accept db2", "xenon errant accept db2 --force"))
    .action((node, { force = false }, self) =>
      found({ group, kind: "accept", node: node ?? null, force, common: commonOf(self) })
    );
  errant.command("rebuild")
    .summary("Discard errant transactions by rebuilding the replica")
    .description(
      "Rebuild a replica from a member without errant transactions. Transactions that the primary " +
        "lacks are saved to files first. Runs in the agent: Ctrl-C detaches",
    )
    .argument("[node]", "The replica (default: this host)", parseNode)
    .option("--dry-run", "Run the checks; change nothing")
    .addHelpText("after", examples("xenon errant rebuild db2"))
    .action((node, { dryRun = false }, self) =>
      found({ group, kind: "rebuild", node: node ?? null, dryRun, common: commonOf(self) })
    );
}
