/** Runs `xenon errant ...`, from any member. */
import type { NodeReplication } from "../../agent/schemas/replication.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { gather } from "../../procedures/gather.ts";
import { createCluster } from "../../agent/transport/rpc/agents.ts";
import { hasWarning, servesClients } from "../../agent/diagnosis/cluster/conditions.ts";
import type { Gathered } from "../../agent/diagnosis/cluster/gather.ts";
import { named } from "../../agent/diagnosis/registry/problems.ts";
import { collectTopology } from "../../agent/diagnosis/cluster/topology.ts";
import { outputOption, parseNode, parseNodes } from "../arguments.ts";
import { openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command, group } from "../command.ts";
import { CommandError, printLines } from "../exit.ts";
import { submitJob } from "../jobs.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { errantOutput, type NodeReport } from "./report.ts";
import { ask, askReport } from "../../procedures/errant/calls.ts";
import { accept, type AcceptanceEvent } from "../../procedures/errant/accept.ts";
import { plural } from "../../lib/text.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { fullCount } from "../../agent/diagnosis/cluster/redundancy.ts";

const withText = "Outside a cluster: agents to compare with, such as the source's";

export const errantCommand = group({
  name: "errant",
  description: "Inspect and resolve errant transactions on replicas",
  examples: ["xenon errant list", "xenon errant show db2"],
  commands: [
    command({
      name: "list",
      isDefault: true,
      description: "List errant transactions with their time, tables and statement",
      examples: ["xenon errant list", "xenon errant list -o json"],
      options: (line) =>
        line.option("--with <nodes>", withText, parseNodes)
          .addOption(outputOption()),
      run: (context, { with: others = [] }) =>
        listErrant(context, { node: null, others, full: false }),
    }),
    command({
      name: "show",
      description: "Show errant transactions in full, and how to resolve them",
      examples: ["xenon errant show", "xenon errant show db2"],
      options: (line) =>
        line.argument("[node]", "The replica (default: all members)", parseNode)
          .option("--with <nodes>", withText, parseNodes)
          .addOption(outputOption()),
      run: (context, { with: others = [] }, [node = null]) =>
        listErrant(context, { node, others, full: true }),
    }),
    command({
      name: "accept",
      summary: "Inject empty transactions on the primary and compare checksums",
      description:
        "Commit a replica's errant GTIDs as empty transactions on the primary, then compare the " +
        "checksums of the affected tables. The replica may become primary again only if they match",
      examples: ["xenon errant accept db2", "xenon errant accept db2 --force"],
      options: (line) =>
        line.argument("[node]", "The replica (default: this host)", parseNode)
          .option(
            "--force",
            "Skip the checksums; the replica may become primary with its current data",
          ),
      async run(context, { force = false }, [node]) {
        const { cluster, gathered, replica } = await findReplica(context, "accept", node);
        if (!force) refuseOnlyCopy(replica, "accept the transactions of");
        const primary = gathered.view.role === "LEADER" ? gathered.view : null;
        const { env } = context;
        const notify = (event: AcceptanceEvent) => env.report(describeProgress(event));
        return printLines(await accept({ cluster, clock: env, notify, replica, primary, force }));
      },
    }),
    command({
      name: "rebuild",
      summary: "Discard errant transactions by rebuilding the replica",
      description:
        "Rebuild a replica from a member without errant transactions. Transactions that the primary " +
        "lacks are saved to files first. Runs in the agent: Ctrl-C detaches",
      examples: ["xenon errant rebuild db2"],
      options: (line) =>
        line.argument("[node]", "The replica (default: this host)", parseNode)
          .option("--dry-run", "Run the checks; change nothing"),
      async run(context, { dryRun = false }, [node]) {
        const { cluster, gathered, replica } = await findReplica(context, "rebuild", node);
        await demandRebuildable(cluster, gathered, replica);
        // `force` discards the errant transactions. The other checks that it skips were made above.
        const request = { from: null, method: "auto", force: true, dryRun };
        return await submitJob(
          createCluster(cluster, replica.id),
          { kind: "rebuild", request },
          context,
        );
      },
    }),
  ],
});

/** `others` are the agents to compare with outside a cluster. A null `node` means all. */
async function listErrant(
  context: CommandContext,
  { node, others, full }: { node: string | null; others: readonly string[]; full: boolean },
): Promise<Output> {
  const cluster = await openCluster(context);
  const gathered = await gather(cluster, readDeadlineMs(context));
  const { reports, notes } = gathered.view.cluster === null
    ? await collectObserved(cluster, others, node)
    : await collect(cluster, gathered, node);
  return { ...errantOutput(reports, full), notes, complete: notes.length === 0 };
}

/** The named member, by default this host. */
async function findReplica(context: CommandContext, verb: string, node: string | undefined) {
  const cluster = await openCluster(context);
  const gathered = await gather(cluster, readDeadlineMs(context));
  if (gathered.view.cluster === null) {
    throw new CommandError(`Cannot ${verb}: this node is not in a cluster`, {
      next: "run xenon cluster add first; a replica with errant transactions may join",
    });
  }
  return { cluster, gathered, replica: statusOf(gathered, node ?? cluster.local) };
}

/** The reports of one or all nodes, with a note for each node that returned none. */
async function collect(
  cluster: Cluster,
  gathered: Gathered,
  only: string | null,
): Promise<Collected> {
  const ids = only === null ? gathered.nodes.map(({ id }) => id) : [statusOf(gathered, only).id];
  const reports: NodeReport[] = [];
  const notes: string[] = [];
  for (const node of gathered.nodes.filter(({ id }) => ids.includes(id))) {
    if ("failed" in node) notes.push(`${node.id} is unreachable: ${node.failed.message}`);
    else {
      await askReport(cluster, node.id).then(
        (report) => reports.push({ node: node.id, report, member: true }),
        (error: Error) => notes.push(error.message),
      );
    }
  }
  return { reports, notes };
}

function statusOf({ nodes }: Gathered, id: string): NodeStatus {
  const node = nodes.find((candidate) => candidate.id === id);
  if (node !== undefined && "ok" in node) return node.ok;
  if (node !== undefined) {
    throw new CommandError(`Cannot reach ${id}: ${node.failed.message}`, {
      next: "start its agent",
    });
  }
  const next = `specify one of ${nodes.map((member) => member.id).join(", ")}`;
  throw new CommandError(`${id} is not a member of this cluster`, { next });
}

/** Empty transactions on the primary would hide that it lacks them, and a rebuild would delete them. */
function refuseOnlyCopy({ id, warnings }: NodeStatus, verb: string): void {
  const found = warnings.find(named("only_copy"));
  if (found === undefined) return;
  throw new CommandError(`Cannot ${verb} ${id}: ${found.message}`, { next: "run xenon why" });
}

/** Only a replica with errant transactions is rebuilt, and only while the others have all writes and a quorum. */
async function demandRebuildable(cluster: Cluster, gathered: Gathered, replica: NodeStatus) {
  const { id } = replica;
  const refuse = (reason: string, next: string) => {
    throw new CommandError(`Cannot rebuild ${id}: ${reason}`, { next });
  };
  if (hasWarning(replica, "unlogged_writes")) {
    const next = "copy them to the primary, then run xenon mysql rebuildme --force there";
    refuse("it has changes that are in no binary log", next);
  }
  refuseOnlyCopy(replica, "rebuild");
  if ((await askReport(cluster, id)).classes.length === 0) {
    refuse("it has no errant transactions", "find the affected replica with xenon errant list");
  }
  const { view } = gathered;
  if (!servesClients(view) || view.id === id) {
    refuse(
      "no other node is a writable primary, so it may have the latest writes",
      "run xenon why",
    );
  }
  if (replica.mysql.state !== "ALIVE") refuse("its MySQL server does not respond", "run xenon why");
  const others = gathered.nodes.flatMap((node) => "ok" in node && node.id !== id ? [node.ok] : []);
  const busy = others.find(({ backup }) => backup.state !== "NONE");
  if (busy !== undefined) {
    refuse(`a rebuild or backup is using ${busy.id}`, "wait until it has finished");
  }
  const healthy = others.filter(({ id, role, mysql }) =>
    view.voters.includes(id) &&
    (role === "LEADER" || role === "WITNESS" || (role === "FOLLOWER" && mysql.receiverRunning))
  );
  if (fullCount(view) > 0 && view.voters.includes(id) && healthy.length < view.quorum.q) {
    refuse(
      "too few other voters are healthy to keep a quorum without it",
      "restore the other voters first",
    );
  }
}

/** The findings, with a note for each node that could not be fully examined. */
export interface Collected {
  readonly reports: readonly NodeReport[];
  readonly notes: readonly string[];
}

/** Outside a cluster: compares this host's server and the named ones. Each replica is read before its source. */
async function collectObserved(
  cluster: Cluster,
  others: readonly string[],
  only: string | null,
): Promise<Collected> {
  const call = { method: "node.replication", params: {} } as const;
  const ids = [...new Set([cluster.local, ...others, ...only === null ? [] : [only]])];
  const { servers, withoutServer, primaries } = await collectTopology(
    ids,
    (id): Promise<NodeReplication> => ask(cluster, id, { ...call, action: "read the replication" }),
  );
  const notes = withoutServer.filter(({ witness }) => !witness)
    .map(({ id, error }) => `the server of ${id} cannot be read: ${error}`);
  const reports: NodeReport[] = [];
  for (const { id, errant, sources } of servers.filter(({ id }) => only === null || id === only)) {
    const unknown = primaries.length === 0 && sources.some(({ node }) => node === null);
    if (unknown) {
      notes.push(
        `${id} was not compared with its source, so only GTIDs of its own UUID are listed, and the ` +
          "source may have them: specify the source's agent with --with",
      );
    }
    reports.push({ node: id, report: await askReport(cluster, id, errant), member: false });
  }
  if (ids.length === 1 && notes.length === 0) {
    notes.push("no replica was examined: specify the replicas' agents with --with");
  }
  return { reports, notes };
}

function describeProgress(event: AcceptanceEvent): string {
  return event.kind === "comparing"
    ? `Comparing ${tableLabel(event.table)}`
    : `${plural(event.remaining, "transaction")} left to commit`;
}
