/** Runs `xenon errant ...`, from any member. */
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { gather } from "../calls/gather.ts";
import type { Gathered } from "../../agent/features/cluster/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { submitJob } from "../jobs/run.ts";
import { printFacts } from "../output/facts.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { accept } from "./accept.ts";
import { askReport } from "./ask.ts";
import { errantFacts, type NodeReport } from "./show.ts";
import type { ErrantCommand } from "./command.ts";
import { type Collected, collectObserved } from "./observed.ts";

export async function runErrant(command: ErrantCommand, around: CommandContext): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(command.common, around);
  const deadlineMs = factsDeadlineMs(command.common);
  const seen = await gather(cluster, deadlineMs);
  if (command.kind === "list" || command.kind === "show") {
    const node = command.kind === "show" ? command.node : null;
    const { reports, notes } = seen.view.cluster === null
      ? await collectObserved(cluster, command.others, node)
      : await collect(cluster, seen, node);
    const facts = { ...errantFacts(reports, command.kind === "show"), notes };
    return printFacts({ ...facts, complete: notes.length === 0 }, { form: command.form, world });
  }
  if (seen.view.cluster === null) {
    throw new CommandError(`Cannot ${command.kind}: this node is not in a cluster`, {
      next: "run xenon cluster add first; a replica with errant transactions may join",
    });
  }
  const replica = statusOf(seen, command.node ?? cluster.local);
  const primary = seen.view.role === "LEADER" ? seen.view : null;
  if (command.kind === "accept") {
    return await accept({ cluster, world, replica, primary, force: command.force });
  }
  await demandRebuildable(cluster, seen, replica);
  // `force` discards the errant transactions. The other checks that it skips were made above.
  const wish = { from: null, method: "auto", force: true, dryRun: command.dryRun } as const;
  const there = { local: replica.id, call: cluster.call.bind(cluster) };
  return await submitJob(there, { kind: "rebuild", wish }, { around, deadlineMs });
}

/** The reports of one or all nodes, with a note for each node that returned none. */
async function collect(cluster: Cluster, seen: Gathered, only: string | null): Promise<Collected> {
  const ids = only === null ? seen.nodes.map(({ id }) => id) : [statusOf(seen, only).id];
  const reports: NodeReport[] = [];
  const notes: string[] = [];
  for (const node of seen.nodes.filter(({ id }) => ids.includes(id))) {
    if ("failed" in node) notes.push(`${node.id} is unreachable: ${node.failed.because}`);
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
  const node = nodes.find((one) => one.id === id);
  if (node !== undefined && "ok" in node) return node.ok;
  if (node !== undefined) {
    throw new CommandError(`Cannot reach ${id}: ${node.failed.because}`, {
      next: "start its agent",
    });
  }
  const next = `specify one of ${nodes.map((one) => one.id).join(", ")}`;
  throw new CommandError(`${id} is not a member of this cluster`, { next });
}

/** Only a replica with errant transactions is rebuilt, and only while the others have all writes and a quorum. */
async function demandRebuildable(cluster: Cluster, seen: Gathered, replica: NodeStatus) {
  const { id } = replica;
  const refuse = (because: string, next: string) => {
    throw new CommandError(`Cannot rebuild ${id}: ${because}`, { next });
  };
  if ((await askReport(cluster, id)).classes.length === 0) {
    refuse("it has no errant transactions", "find the affected replica with xenon errant list");
  }
  const { view } = seen;
  if (view.role !== "LEADER" || view.mysql.option !== "READWRITE" || view.id === id) {
    refuse(
      "no other node is a writable primary, so it may have the latest writes",
      "run xenon why",
    );
  }
  if (replica.mysql.state !== "ALIVE") refuse("its MySQL server does not respond", "run xenon why");
  const others = seen.nodes.flatMap((node) => "ok" in node && node.id !== id ? [node.ok] : []);
  const busy = others.find(({ backup }) => backup.state !== "NONE");
  if (busy !== undefined) {
    refuse(`a rebuild or backup is using ${busy.id}`, "wait until it has finished");
  }
  const healthy = others.filter(({ id, role, mysql }) =>
    view.voters.includes(id) &&
    (role === "LEADER" || role === "WITNESS" || (role === "FOLLOWER" && mysql.receiverRunning))
  );
  if (view.quorum.k > 0 && view.voters.includes(id) && healthy.length < view.quorum.q) {
    refuse(
      "too few other voters are healthy to keep a quorum without it",
      "restore the other voters first",
    );
  }
}
