/** Command definition of `xenon agent`. */
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";

export interface AgentCommand {
  readonly group: "agent";
  readonly common: CommonOptions;
}

export function addAgent(tree: Tree, found: Found<AgentCommand>): void {
  tree.command("agent")
    .description("Run the agent in the foreground")
    .addHelpText("after", examples("xenon agent --config /etc/xenon/xenon.toml"))
    .action((_options, self) => found({ group: "agent", common: commonOf(self) }));
}
