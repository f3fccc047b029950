/** Command definition of `xenon demo`. */
import type { DemoOptions } from "../ports.ts";
import { examples, type Found, integerBetween, type Tree } from "../arguments.ts";

export interface DemoCommand extends DemoOptions {
  readonly group: "demo";
}

const writersMax = 64;

export function addDemo(tree: Tree, found: Found<DemoCommand>): void {
  tree.command("demo")
    .description("Run a local three-node cluster through two failovers and a restore")
    .option("--keep", "Leave the cluster running afterwards", false)
    .option("--mysqld <path>", "Path of the mysqld to use")
    .option("--writers <n>", "Number of concurrent writers", integerBetween(1, writersMax), 4)
    .addHelpText("after", examples("xenon demo --mysqld /usr/sbin/mysqld"))
    .action(({ keep, mysqld, writers }) => found({ group: "demo", keep, mysqld, writers }));
}
