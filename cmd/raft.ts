/** `xenon raft`: shows and changes the local agent's role. */
import { encodeKeys } from "../agent/schemas/released_keys.ts";
import { askLocal } from "../procedures/gather.ts";
import { parseSpan, withOutput } from "./arguments.ts";
import { openCluster, queryDeadlineMs } from "./calls/connect.ts";
import { requestChange, setSwitch } from "./calls/request.ts";
import { membershipCommand } from "./cluster/change.ts";
import { requireEqualObjects } from "./cluster/objects.ts";
import { command, group } from "./command.ts";
import type { Output } from "./output/formats.ts";
import type { Cluster } from "./ports.ts";

const next = "check each node's message in xenon cluster status";

/** Command name, description, the setting, and its new value. */
const switches = [
  ["enablepurgebinlog", "Purge binary logs that no member needs", "purgeBinlog", true],
  ["disablepurgebinlog", "Stop purging binary logs on this node", "purgeBinlog", false],
  ["enablechecksemisync", "Check and repair semi-sync while primary", "checkSemiSync", true],
  ["disablechecksemisync", "Stop checking semi-sync (UNSAFE)", "checkSemiSync", false],
] as const;

export const raftCommand = group({
  name: "raft",
  description: "Inspect and change the local agent's Raft role",
  examples: ["xenon raft status", "xenon raft trytoleader"],
  commands: [
    command({
      name: "status",
      description: "Print this agent's role, leader and member list as JSON",
      examples: ["xenon raft status"],
      options: withOutput,
      defaultFormat: "compatible",
      run: async (context) =>
        await raftStatus(await openCluster(context), queryDeadlineMs(context)),
    }),
    command({
      name: "nodes",
      description: "List the members that this agent knows",
      examples: ["xenon raft nodes"],
      options: withOutput,
      run: async (context) => await raftNodes(await openCluster(context), queryDeadlineMs(context)),
    }),
    command({
      name: "trytoleader",
      description: "Make this node the primary and wait until it is writable",
      examples: ["xenon raft trytoleader", "xenon raft trytoleader --timeout 30"],
      async run(context) {
        await requireEqualObjects(await openCluster(context));
        return await requestChange(context, {
          method: "raft.tryToLeader",
          params: {},
          action: "make this node the primary",
          next,
        });
      },
    }),
    command({
      name: "disable",
      description: "Stop voting and acknowledging commits; a primary switches over first",
      examples: ["xenon raft disable", "xenon raft disable --for 30m"],
      options: (line) =>
        line.option("--for <duration>", "Enable the node again after this time", parseSpan)
          .option("--force", "Disable the node even if that stops all writes"),
      run: (context, { for: span, force }) =>
        requestChange(context, {
          method: "raft.disable",
          params: { ...span && { forMs: span.ms }, ...force && { force } },
          action: "disable this node",
          next,
        }),
    }),
    command({
      name: "enable",
      description: "Resume voting and acknowledging commits on this node",
      examples: ["xenon raft enable", "xenon raft enable --timeout 30"],
      run: (context) =>
        requestChange(context, {
          method: "raft.enable",
          params: {},
          action: "enable this node",
          next,
        }),
    }),
    membershipCommand("raft", "add", "Same as xenon cluster add"),
    membershipCommand("raft", "remove", "Same as xenon cluster remove"),
    ...switches.map(([name, description, setting, on]) =>
      command({
        name,
        description,
        examples: [`xenon raft ${name}`],
        run: (context) => setSwitch(context, { name: setting, on }),
      })
    ),
  ],
});

/** `raft status`: role, leader and members as this agent sees them. */
export async function raftStatus(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { role: state, leader, members: nodes, ...more } = await askLocal(cluster, deadlineMs);
  const { term, epoch, tolerance, message } = more;
  const row = [state, leader, nodes.join("\n")];
  return {
    table: { header: ["State", "Leader", "Nodes"], rows: [row] },
    wide: {
      header: ["State", "Leader", "Nodes", "View", "Epoch", "Margin", "Sentence"],
      rows: [[...row, String(term), String(epoch), tolerance.message, message]],
    },
    exact: { state, leader, nodes },
    value: encodeKeys({ state, leader, nodes, term, epoch, tolerance, message }),
  };
}

/** `raft nodes`: the members this agent knows, in the stored order. */
export async function raftNodes(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { members, voters, witness } = await askLocal(cluster, deadlineMs);
  const kindOf = (id: string) => {
    if (id === witness) return "witness";
    return voters.includes(id) ? "voter" : "idle or learner";
  };
  return {
    table: { header: ["Nodes"], rows: members.map((id) => [id]) },
    wide: { header: ["Nodes", "Kind"], rows: members.map((id) => [id, kindOf(id)]) },
    value: { nodes: members },
  };
}
