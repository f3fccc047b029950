/**
 * `xenon cluster add --enable-gtid`: MySQL's procedure "Enabling GTID Transactions Online", before the adoption.
 * The first run only turns warnings on. Every step is complete on all servers before the next one begins.
 */
import { channelSummary } from "../../agent/shared/cluster/topology_text.ts";
import {
  collectTopology,
  type Topology,
  type TopologyServer,
} from "../../agent/shared/cluster/topology.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";
import type { ChangeReport } from "../../agent/base/schemas/release.ts";
import type { MethodCall, MethodName, Result } from "../../agent/base/schemas/methods.ts";
import { formatAddress, plural } from "../../lib/text.ts";
import { type GtidStep, gtidSteps } from "../../mysql/plans/plan_gtid_mode.ts";
import type { LogPosition } from "../../mysql/facts/facts.ts";
import { changeDeadlineMs, workDeadlineMs } from "../calls/connect.ts";
import { reportLines } from "../calls/request.ts";
import { CommandError, failure, type Outcome, printLines } from "../exit.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { requireConfirmation } from "../confirm.ts";
import { pollUntil } from "../../lib/clock.ts";
import { joinLines, withoutControls } from "../../agent/shared/cluster/text.ts";

export interface EnableGtidRequest {
  /** The nodes named on the command line. */
  readonly nodes: readonly string[];
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const pollMs = 200;
const repeat = "correct that and repeat the command; replication keeps working in this state";
const drift = "GTIDs cover only transactions from now on. Earlier drift between the servers can " +
  "only be found by checksums, for example with pt-table-checksum.";

export class GtidProcedure {
  readonly #cluster: Cluster;
  readonly #request: EnableGtidRequest;
  readonly #context: CommandContext;
  readonly #reports: (ChangeReport & { readonly id: string })[] = [];

  constructor(cluster: Cluster, request: EnableGtidRequest, context: CommandContext) {
    this.#cluster = cluster;
    this.#request = request;
    this.#context = context;
  }

  /** Null if all servers have GTIDs, also after a restart, and the adoption can follow. */
  async run(): Promise<Outcome | null> {
    const { nodes, dryRun = false } = this.#request;
    const ids = [...new Set([this.#cluster.local, ...nodes])];
    const topology = await collectTopology(ids, (id) => this.#read(id));
    const { servers } = topology;
    const pending = servers.filter(({ server }) => server.gtidMode !== "ON");
    if (pending.length === 0 && dryRun) return null;
    if (pending.length > 0) refuseBlocked(topology);
    const unwatched = pending.filter(({ server, sources, empty }) =>
      server.enforceGtidConsistency === "OFF" && !empty &&
      (sources.length === 0 || !server.readOnly)
    );
    if (unwatched.length > 0) return await this.#firstRun(servers);
    if (pending.length > 0) await this.#confirm(topology);
    for (const step of gtidSteps.slice(1)) {
      await this.#step(servers, step);
      if (dryRun || step === "enforce" || step === "OFF_PERMISSIVE") continue;
      // After ON too: auto-position must not start in a binary log that has anonymous transactions.
      await this.#untilReplicated(topology);
    }
    const lines = reportLines(this.#reports);
    if (dryRun) {
      return printLines(["Dry run. Before the adoption, GTIDs would be enabled:", ...lines]);
    }
    if (this.#reports.some(({ manual }) => manual.length > 0)) {
      const why =
        "GTIDs are enabled, but would be off after a restart; the cluster is not formed " +
        "yet; next: change the option files as listed, then repeat the command";
      return { ...failure(1, why), stdout: joinLines([...lines, "", drift]) };
    }
    if (pending.length > 0) this.#report([...lines, `GTIDs are enabled on all servers. ${drift}`]);
    return null;
  }

  async #firstRun(servers: readonly TopologyServer[]): Promise<Outcome> {
    await this.#step(servers, "warn");
    const lines = reportLines(this.#reports);
    const meaning =
      "MySQL then warns of every statement that GTIDs would reject, and still runs it.";
    if (this.#request.dryRun) {
      return printLines(["Dry run. The first run would:", ...lines, meaning]);
    }
    const why = "Step 1 of 2 is done, and the cluster is not formed yet; next: let the " +
      "application run through a full cycle, including nightly jobs, then repeat the command";
    return { ...failure(1, why), stdout: joinLines([...lines, meaning]) };
  }

  async #confirm({ servers }: Topology): Promise<void> {
    const { dryRun, yes } = this.#request;
    for (const { id, unmanaged } of servers) {
      const { violations } = await this.#call(id, { method: "gtid.violations", params: {} });
      const lines = violations?.map(({ kind, count, lastSeen }) =>
        `${plural(count, "violation")} of GTID consistency, the last at ${lastSeen}: ${kind}`
      ) ?? ['violations are unknown; search its error log for "violates GTID consistency"'];
      const readers = unmanaged.filter(({ byGtid }) =>
        !byGtid
      ).map(({ user, host }) => `the binary log reader ${user}@${host} will receive GTID events`);
      const found = lines.length === 0 ? ["no violation of GTID consistency was seen"] : lines;
      this.#report([...found, ...readers].map((line) =>
        `${id}: ${line}`
      ));
    }
    if (dryRun || yes) return;
    const risk = "Statements that violate GTID consistency fail once GTIDs are enabled";
    await requireConfirmation(this.#context, {
      question: `${risk}. Continue?`,
      withoutTerminal: "refuse",
      declined: risk,
      next: "fix those in the application, then repeat the command with --yes",
    });
  }

  async #step(servers: readonly TopologyServer[], step: GtidStep): Promise<void> {
    const params = { step, dryRun: this.#request.dryRun ?? false };
    for (const { id } of servers) {
      this.#reports.push({ id, ...await this.#call(id, { method: "gtid.step", params }) });
    }
  }

  /** Waits until no anonymous transaction is in progress or still to be applied, from the primary downwards. */
  async #untilReplicated({ servers, primaries }: Topology): Promise<void> {
    const left = new Set(servers);
    const isReady = ({ id, sources }: TopologyServer) =>
      primaries.includes(id) ||
      ![...left].some((replica) => sources.some(({ node }) => node === replica.id));
    while (left.size > 0) {
      const node = [...left].find(isReady) ?? [...left][0]!;
      left.delete(node);
      for (const { channel, node: source } of node.sources) {
        if (source === null || channel.autoPosition || channel.applier === "stopped") continue;
        const end = (await this.#read(source)).server?.binlogEnd ?? null;
        await this.#wait(`${node.id} has applied the binary log of ${source}`, async () => {
          const { server } = await this.#read(node.id);
          const now = server?.channels.find(({ name }) => name === channel.name);
          return now !== undefined && end !== null && hasReached(now.applied, end);
        });
      }
      await this.#wait(`the transactions without a GTID on ${node.id} have ended`, async () => {
        return (await this.#call(node.id, { method: "gtid.anonymous", params: {} })).count === 0;
      });
    }
  }

  async #wait(what: string, isDone: () => Promise<boolean>): Promise<void> {
    const { env } = this.#context;
    let round = 0;
    const polling = { everyMs: pollMs, limitMs: workDeadlineMs(this.#context) };
    const done = await pollUntil(env, polling, async () => {
      if (await isDone()) return true;
      if (round++ === 5) env.report(`Waiting until ${what}`);
      return false;
    });
    if (done) return;
    throw new CommandError(`Cannot enable GTIDs yet: timed out waiting until ${what}`, {
      next: "repeat the command, with a longer --timeout; replication keeps working meanwhile",
    });
  }

  #read(id: string) {
    return this.#call(id, { method: "node.replication", params: {} });
  }

  async #call<M extends MethodName>(id: string, call: MethodCall<M>): Promise<Result<M>> {
    const deadlineMs = changeDeadlineMs(this.#context);
    const result = await callPeer(this.#cluster, id, { ...call, deadlineMs });
    if ("ok" in result) return result.ok;
    throw new CommandError(`Cannot enable GTIDs: ${id}: ${result.failed.message}`, {
      next: repeat,
    });
  }

  #report(lines: readonly string[]): void {
    for (const line of lines) this.#context.env.report(withoutControls(line));
  }
}

/** A server that is left out of the procedure stops replicating at the first transaction with a GTID. */
function refuseBlocked({ servers, withoutServer, primaries }: Topology): void {
  const include = "start an agent on that host and include it in this command";
  const details = [
    ...withoutServer.filter(({ witness }) => !witness).map(({ id, error }) => `${id}: ${error}`),
    ...servers.flatMap(({ id, server, sources, unmanaged }) =>
      [
        ...unmanaged.filter(({ serverUuid, byGtid }) => serverUuid !== "" && !byGtid).map((
          reader,
        ) =>
          `the replica at ${reader.host} (server_id ${reader.serverId}) does not use GTIDs and would stop: ` +
          `${include}, or stop its replication and convert it later`
        ),
        ...server.gtidMode === "ON" ? [] : sources.flatMap(({ channel, node }) => {
          const stopped = channel.receiver === "stopped" && channel.applier === "stopped";
          if (stopped && primaries.includes(id)) return [];
          const { sourceHost, sourcePort } = channel;
          if (node === null) {
            const source = formatAddress(sourceHost, sourcePort);
            return `its source ${source} is not among the nodes: ${include}`;
          }
          const runs = channel.receiver === "running" && channel.applier === "running";
          return runs ? [] : `start its replication first (${channelSummary(channel)})`;
        }),
      ].map((reason) => `${id}: ${reason}`)
    ),
  ];
  if (details.length === 0) return;
  throw new CommandError("Cannot enable GTIDs, and nothing was changed", {
    details: details.map((reason) => `- ${withoutControls(reason)}`),
    next: "correct the reasons above and repeat the command",
  });
}

/** Binary log numbers can exceed six digits, so the names do not sort as text. */
function hasReached(applied: LogPosition, end: LogPosition): boolean {
  const numberOf = ({ file }: LogPosition) => Number(/\d+$/.exec(file)?.[0] ?? 0);
  return (numberOf(applied) - numberOf(end) || applied.position - end.position) >= 0;
}
