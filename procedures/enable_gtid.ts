/**
 * MySQL's procedure "Enabling GTID Transactions Online", before the adoption.
 * The first run only turns warnings on. Every step is complete on all servers before the next one begins.
 */
import { pollUntil } from "../lib/clock.ts";
import { formatAddress } from "../lib/text.ts";
import type { LogPosition } from "../mysql/facts/facts.ts";
import { type GtidStep, gtidSteps } from "../mysql/plans/plan_gtid_mode.ts";
import { callEach, callPeer } from "../agent/transport/rpc/calls.ts";
import type { MethodCall, MethodName, Result } from "../agent/schemas/methods.ts";
import type { ChangeReport } from "../agent/schemas/release.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import { withoutControls } from "../agent/diagnosis/cluster/text.ts";
import {
  collectTopology,
  type Topology,
  type TopologyServer,
} from "../agent/diagnosis/cluster/topology.ts";
import { channelSummary } from "../agent/diagnosis/cluster/topology_text.ts";
import type { Observer, ProcedureClock } from "./ports.ts";
import { refuseOtherVersions } from "./calls.ts";

export interface EnableGtidRequest {
  /** The servers beside the local one. */
  readonly nodes: readonly string[];
  readonly dryRun: boolean;
  /** Of each call. */
  readonly deadlineMs: number;
  /** Of each wait for replication. */
  readonly limitMs: number;
}

/** What enabling GTIDs may break on one server. */
export interface GtidRisks extends Result<"gtid.violations"> {
  readonly node: string;
  /** The binary log readers that do not use GTIDs. */
  readonly readers: TopologyServer["unmanaged"];
}

export type GtidEvent = { readonly kind: "risks"; readonly risks: GtidRisks } | {
  readonly kind: "waiting";
  readonly until: string;
};

export interface GtidPorts extends Observer<GtidEvent> {
  readonly cluster: Cluster;
  readonly clock: Pick<ProcedureClock, "now" | "sleep">;
  /** Called before GTID consistency is enforced. Rejects to cancel that. */
  readonly confirm: () => Promise<void>;
}

export interface GtidResult {
  /** Only after "enabled" and "already_enabled" do all servers have GTIDs, also after a restart. */
  readonly kind:
    | "warnings_planned"
    | "warnings_enabled"
    | "planned"
    | "not_persisted"
    | "enabled"
    | "already_enabled";
  readonly reports: readonly (ChangeReport & { readonly id: string })[];
}

const pollMs = 200;
const repeat = "correct that and repeat the command; replication keeps working in this state";

export class GtidProcedure {
  readonly #request: EnableGtidRequest;
  readonly #ports: GtidPorts;
  readonly #reports: (ChangeReport & { readonly id: string })[] = [];

  constructor(request: EnableGtidRequest, ports: GtidPorts) {
    this.#request = request;
    this.#ports = ports;
  }

  async run(): Promise<GtidResult> {
    return { kind: await this.#advance(), reports: this.#reports };
  }

  async #advance(): Promise<GtidResult["kind"]> {
    const { nodes, dryRun } = this.#request;
    const ids = [...new Set([this.#ports.cluster.local, ...nodes])];
    const { deadlineMs } = this.#request;
    const probe = { method: "gtid.anonymous", params: {}, deadlineMs } as const;
    refuseOtherVersions(await callEach(this.#ports.cluster, ids, probe));
    const topology = await collectTopology(ids, (id) => this.#read(id));
    const { servers } = topology;
    const pending = servers.filter(({ server }) => server.gtidMode !== "ON");
    if (pending.length === 0 && dryRun) return "already_enabled";
    if (pending.length > 0) refuseBlocked(topology);
    const unwatched = pending.filter(({ server, sources, empty }) =>
      server.enforceGtidConsistency === "OFF" && !empty &&
      (sources.length === 0 || !server.readOnly)
    );
    if (unwatched.length > 0) {
      await this.#step(servers, "warn");
      return dryRun ? "warnings_planned" : "warnings_enabled";
    }
    if (pending.length > 0) await this.#confirm(topology);
    for (const step of gtidSteps.slice(1)) {
      await this.#step(servers, step);
      if (dryRun || step === "enforce" || step === "OFF_PERMISSIVE") continue;
      // After ON too: auto-position must not start in a binary log that has anonymous transactions.
      await this.#untilReplicated(topology);
    }
    if (dryRun) return "planned";
    if (this.#reports.some(({ manual }) => manual.length > 0)) return "not_persisted";
    return pending.length > 0 ? "enabled" : "already_enabled";
  }

  async #confirm({ servers }: Topology): Promise<void> {
    for (const { id, unmanaged } of servers) {
      const { violations } = await this.#call(id, { method: "gtid.violations", params: {} });
      const readers = unmanaged.filter(({ byGtid }) => !byGtid);
      this.#ports.notify({ kind: "risks", risks: { node: id, violations, readers } });
    }
    if (!this.#request.dryRun) await this.#ports.confirm();
  }

  async #step(servers: readonly TopologyServer[], step: GtidStep): Promise<void> {
    const params = { step, dryRun: this.#request.dryRun };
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
    const { clock, notify } = this.#ports;
    let round = 0;
    const polling = { everyMs: pollMs, limitMs: this.#request.limitMs };
    const done = await pollUntil(clock, polling, async () => {
      if (await isDone()) return true;
      if (round++ === 5) notify({ kind: "waiting", until: what });
      return false;
    });
    if (done) return;
    throw new Refusal(`Cannot enable GTIDs yet: timed out waiting until ${what}`, {
      next: "repeat the command, with a longer --timeout; replication keeps working meanwhile",
    });
  }

  #read(id: string) {
    return this.#call(id, { method: "node.replication", params: {} });
  }

  async #call<M extends MethodName>(id: string, call: MethodCall<M>): Promise<Result<M>> {
    const { deadlineMs } = this.#request;
    const result = await callPeer(this.#ports.cluster, id, { ...call, deadlineMs });
    if ("ok" in result) return result.ok;
    throw new Refusal(`Cannot enable GTIDs: ${id}: ${result.failed.message}`, {
      next: repeat,
    });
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
  throw new Refusal("Cannot enable GTIDs, and nothing was changed", {
    details: details.map((reason) => `- ${withoutControls(reason)}`),
    next: "correct the reasons above and repeat the command",
  });
}

/** Binary log numbers can exceed six digits, so the names do not sort as text. */
function hasReached(applied: LogPosition, end: LogPosition): boolean {
  const numberOf = ({ file }: LogPosition) => Number(/\d+$/.exec(file)?.[0] ?? 0);
  return (numberOf(applied) - numberOf(end) || applied.position - end.position) >= 0;
}
