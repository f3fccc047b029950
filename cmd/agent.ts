/** Commands that run agents or identify them: `agent`, `demo`, `version` and `ping`. */
import { integerBetween, outputOption } from "./arguments.ts";
import { openCluster, readDeadlineMs } from "./calls/connect.ts";
import { agentVersionOf, isTooOld } from "../agent/diagnosis/cluster/gather.ts";
import { joinLines, statusMessage } from "../agent/diagnosis/cluster/text.ts";
import { gather } from "../procedures/gather.ts";
import { callLocal } from "./calls/request.ts";
import { tableOf, versionColumns } from "./cluster/node_tables.ts";
import { command, type Declaration, group } from "./command.ts";
import { exitWith, success } from "./exit.ts";
import { findAgentConfig } from "./lookup.ts";

const defaultPingMs = 1000;

export const agentCommand = command({
  name: "agent",
  description: "Run the agent in the foreground",
  examples: ["xenon agent --config /etc/xenon/xenon.toml"],
  async run({ env, services, config }) {
    return exitWith(await services.runAgent(await findAgentConfig(env, config), env));
  },
});

const writersMax = 64;

export const demoCommand = command({
  name: "demo",
  description: "Run a local three-node cluster through two failovers and a restore",
  examples: ["xenon demo --mysqld /usr/sbin/mysqld"],
  options: (line) =>
    line.option("--keep", "Leave the cluster running afterwards", false)
      .option("--mysqld <path>", "Path of the mysqld to use")
      .option("--writers <n>", "Number of concurrent writers", integerBetween(1, writersMax), 4),
  run: async ({ env, services }, options) => exitWith(await services.runDemo(options, env)),
});

export const versionCommand = command({
  name: "version",
  description: "Print the xenon version",
  examples: ["xenon version", "xenon version --all"],
  options: (line) =>
    line.option("--all", "Show the xenon and MySQL versions of every node", false)
      .addOption(outputOption()),
  async run(context, { all }) {
    const { env } = context;
    if (!all) return success(`xenon ${env.version}\n`);
    const cluster = await openCluster(context);
    const { nodes } = await gather(cluster, readDeadlineMs(context));
    const versions = nodes.map((node) => ({
      id: node.id,
      xenon: agentVersionOf(node),
      mysql: "ok" in node ? node.ok.mysql.version : null,
    }));
    return {
      table: tableOf(versionColumns, nodes, { wide: false }),
      below: joinLines(nodes.filter(isTooOld).map(statusMessage)),
      value: { program: env.version, versions },
      complete: nodes.every((node) => "ok" in node),
    };
  },
});

export const pingCommand = ping("xenon");

export const xenonCommand = group({
  name: "xenon",
  description: "Commands for compatibility with radondb/xenon",
  examples: ["xenon xenon ping"],
  commands: [ping("xenon xenon")],
});

function ping(parent: string): Declaration {
  return command({
    name: "ping",
    description: "Check that the local agent responds; prints nothing on success",
    examples: [`${parent} ping && echo the agent is up`],
    async run(context) {
      const deadlineMs = context.timeoutMs ?? defaultPingMs;
      const next = "read the agent's log";
      await callLocal(context, {
        method: "node.ping",
        params: {},
        deadlineMs,
        action: "ping the agent",
        next,
      });
      return success("");
    },
  });
}
