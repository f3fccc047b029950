/**
 * Dissolves the cluster and leaves plain replication.
 *
 * 1. Failovers are paused on every member. Up to here a failure changes nothing.
 * 2. The agents leave the cluster, the primary's first. Each stores the plan.
 * 3. Only then semi-sync is relaxed, because an election would lose asynchronous commits.
 */
import { quorumRefusal } from "../raft/membership/release.ts";
import { callEach, type NodeResult } from "../agent/transport/rpc/calls.ts";
import type { Input, MethodCall, MethodName } from "../agent/schemas/methods.ts";
import type {
  ChangeReport,
  Inspection,
  ReleasePlan,
  StepParams,
} from "../agent/schemas/release.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import { failuresIn, refuseOtherVersions, valuesIn } from "./calls.ts";
import { askLocal } from "./gather.ts";
import type { ProcedureClock } from "./ports.ts";
import { pauseMsMax } from "../agent/schemas/cluster.ts";

export interface ReleaseRequest {
  readonly dryRun: boolean;
  /** Finishes an interrupted release without the unreachable members. */
  readonly force: boolean;
  /** Of each call. */
  readonly deadlineMs: number;
}

export interface ReleasePorts {
  readonly cluster: Cluster;
  readonly clock: Pick<ProcedureClock, "date">;
  /** Called before the first change of a new release. Rejects to cancel it. */
  readonly confirm: (plan: ReleasePlan, stopsBackups: boolean) => Promise<void>;
}

type MemberReport = ChangeReport & { readonly id: string };

/** The load balancers that check the agents, and so depend on them. */
export interface DependentBalancers {
  readonly addresses: readonly string[];
  /** The `host:port` of the primary's MySQL; null if its agent did not respond. */
  readonly primary: string | null;
}

export type ReleaseResult =
  | { readonly kind: "no_cluster"; readonly node: string }
  | {
    readonly kind: "already_released";
    readonly cluster: string | undefined;
    readonly balancers: DependentBalancers;
  }
  | {
    readonly kind: "planned";
    readonly stopsBackups: boolean;
    readonly balancers: DependentBalancers;
    readonly plan: ReleasePlan;
    readonly reports: readonly MemberReport[];
  }
  | {
    readonly kind: "released";
    readonly stopsBackups: boolean;
    readonly balancers: DependentBalancers;
    readonly plan: ReleasePlan;
    readonly reports: readonly MemberReport[];
    readonly isPrimaryLost: boolean;
    /** "NODE: reason" for each member that did not respond. */
    readonly skipped: readonly string[];
  };

type MemberInspection = Inspection & { readonly id: string };

/** An interrupted release stays paused until an operator finishes it. */
const pauseMs = 365 * 86_400_000;
const pauseReason = 'a release has begun; repeat "xenon cluster release"';
/** MySQL's limit for a user name, less the suffix. */
const userCharactersMax = 26;
const again = "correct that and repeat xenon cluster release; the primary stays writable meanwhile";

export function releaseCluster(
  request: ReleaseRequest,
  ports: ReleasePorts,
): Promise<ReleaseResult> {
  return new ReleaseRun(request, ports).run();
}

class ReleaseRun {
  readonly #request: ReleaseRequest;
  readonly #ports: ReleasePorts;

  constructor(request: ReleaseRequest, ports: ReleasePorts) {
    this.#request = request;
    this.#ports = ports;
  }

  async run(): Promise<ReleaseResult> {
    const { local } = this.#ports.cluster;
    const { pause } = await askLocal(this.#ports.cluster, this.#request.deadlineMs);
    const [own] = required(await this.#inspect([local]), "correct that, and repeat the command");
    const members = own?.member?.members ?? own?.released?.plan.members;
    if (members === undefined) return { kind: "no_cluster", node: local };
    const replies = await this.#inspect(members);
    refuseOtherVersions(replies);
    const inspections = valuesIn(replies);
    const begun = begunPlan(inspections, own?.member?.cluster ?? own?.released?.plan.cluster);
    if (begun === null || !this.#request.force) {
      const lost = begun === null ? "xenon cluster remove" : "--force";
      required(replies, `start that agent; if its host is lost, use ${lost}`);
    }
    const ids = inspections.map(({ id }) => id);
    if (inspections.every(({ released }) => released?.finished)) {
      const { balancers } = await this.#findDependents(ids, begun?.primary);
      return { kind: "already_released", cluster: begun?.cluster, balancers };
    }
    const plan = begun ?? await this.#plan(inspections);
    const skipped = failuresIn(replies);
    if (skipped.length > 0) refuseMinority(inspections, plan);
    const dependents = await this.#findDependents(ids, plan.primary);
    if (this.#request.dryRun) {
      return {
        kind: "planned",
        plan,
        ...dependents,
        reports: await this.#steps(inspections, plan),
      };
    }
    if (begun === null) {
      await this.#ports.confirm(plan, dependents.stopsBackups);
      await this.#begin(plan, pause ?? null);
    }
    required(await this.#callAll(ids, { method: "release.detach", params: { plan } }), again);
    const reports = await this.#steps(inspections, plan);
    required(await this.#callAll(ids, { method: "release.finish", params: { plan } }), again);
    const isPrimaryLost = !ids.includes(plan.primary);
    return { kind: "released", plan, ...dependents, reports, isPrimaryLost, skipped };
  }

  async #findDependents(ids: readonly string[], primary?: string) {
    const replies = await this.#callAll(ids, { method: "node.status", params: {} });
    const statuses = required(replies, again);
    const balancers = statuses.flatMap(({ clients }) => clients.balancers);
    return {
      balancers: {
        addresses: [...new Set(balancers.map(({ address }) => address))].sort(),
        primary: statuses.find(({ id }) => id === primary)?.mysql.endpoint ?? null,
      },
      stopsBackups: statuses.some(({ repository }) => repository),
    };
  }

  async #plan(inspections: readonly MemberInspection[]): Promise<ReleasePlan> {
    const leader = inspections.find(({ id, member }) => member?.leader === id);
    if (leader === undefined || leader.member === null) {
      throw new Refusal("Cannot release the cluster: it has no primary", {
        next: "run xenon why; a release keeps the current primary, so there must be one",
      });
    }
    const { id: primary, source, member: { cluster, term, members } } = leader;
    refuseAny(blockers(inspections, { cluster, term, members, primary }));
    const question = { method: "release.probe", params: { primary, source } } as const;
    const servers = inspections.filter(({ witness }) => !witness);
    const probes = required(
      await this.#callAll(servers.map(({ id }) => id), question),
      "start that server, or remove the node with xenon cluster remove",
    );
    refuseAny(probes.flatMap(({ id, blocker }) => blocker === null ? [] : `${id}: ${blocker}`));
    const { user = "", semiSync } = probes.find(({ id }) => id === primary) ?? {};
    const usable = probes.every(({ account }) => account === "usable");
    const absent = probes.every(({ account }) => account === "absent");
    const acknowledging = probes.filter((probe) =>
      probe.id !== primary && probe.semiSync.acknowledges
    );
    const waitCount = semiSync?.waitCount ?? 0;
    return {
      ...{ cluster, term, members, primary, source },
      // An operator's account with another password is never altered.
      user: usable || absent ? user : `${user.slice(0, userCharactersMax)}_plain`,
      createsAccount: !usable,
      semiSync: waitCount > 0 && acknowledging.length >= waitCount,
    };
  }

  /** Pauses failovers and detaches the primary's agent. If that fails, the former pause is restored. */
  async #begin(
    plan: ReleasePlan,
    before: { readonly number: number; readonly leftMs: number; readonly reason: string } | null,
  ): Promise<void> {
    const number = Math.max((before?.number ?? 0) + 1, Math.floor(this.#ports.clock.date()));
    const setPause = (params: Input<"raft.pause">) =>
      this.#callAll(plan.members, { method: "raft.pause", params });
    try {
      required(await setPause({ number, forMs: pauseMs, reason: pauseReason }), again);
      refuseAny(blockers(required(await this.#inspect(plan.members), again), plan));
      required(
        await this.#callAll([plan.primary], { method: "release.detach", params: { plan } }),
        again,
      );
    } catch (error) {
      // Without an answer the primary may have left, and the others must not elect.
      const [primary] = valuesIn(await this.#inspect([plan.primary]));
      if (primary?.member) {
        await setPause({ number: number + 1, ...pauseToRestore(before) });
      }
      throw error;
    }
  }

  /** One replica at a time, so that the others acknowledge if the primary keeps semi-sync. */
  async #steps(inspections: readonly MemberInspection[], plan: ReleasePlan) {
    const servers = inspections.filter(({ witness }) => !witness).map(({ id }) => id);
    const replicas = servers.filter((id) => id !== plan.primary);
    const steps: (readonly [string, StepParams["step"]])[] = !servers.includes(plan.primary)
      ? []
      : [
        [plan.primary, "primary"],
        ...replicas.map((id) => [id, "replica"] as const),
        [plan.primary, "cleanup"],
      ];
    const { dryRun } = this.#request;

    const reports: MemberReport[] = [];
    for (const [id, step] of steps) {
      const call = { method: "release.step", params: { plan, step, dryRun } } as const;
      reports.push(...required(await this.#callAll([id], call), again));
    }
    return reports;
  }

  #inspect(ids: readonly string[]) {
    return this.#callAll(ids, { method: "release.inspect", params: {} });
  }

  #callAll<M extends MethodName>(ids: readonly string[], call: MethodCall<M>) {
    return callEach(this.#ports.cluster, ids, { ...call, deadlineMs: this.#request.deadlineMs });
  }
}

/**
 * The pause that applies after a failed start. That of an earlier release ends too: only a release
 * pauses for far longer than an operator can. The margin allows for a clock that was set back.
 */
export function pauseToRestore(
  before: { readonly leftMs: number; readonly reason: string } | null,
): Omit<Input<"raft.pause">, "number"> {
  if (before === null || before.leftMs > 2 * pauseMsMax) return { forMs: 0, reason: "" };
  return { forMs: before.leftMs, reason: before.reason };
}

/** The plan of a release that was interrupted; null if none has begun, or the members have elected since. */
function begunPlan(
  inspections: readonly MemberInspection[],
  cluster: string | undefined,
): ReleasePlan | null {
  const plan = inspections.find(({ released }) => released?.plan.cluster === cluster)?.released
    ?.plan;
  if (plan === undefined) return null;
  const elected = inspections.some(({ member }) =>
    member !== null && member.cluster === cluster && member.term > plan.term && member.leader !== ""
  );
  return elected ? null : plan;
}

function blockers(
  inspections: readonly MemberInspection[],
  plan: Pick<ReleasePlan, "cluster" | "term" | "members" | "primary">,
): readonly string[] {
  const unseen = plan.members.filter((id) =>
    !inspections.some((inspection) => inspection.id === id)
  );
  return [
    ...unseen.map((id) => `${id}: this node does not know it as a member yet`),
    ...inspections.filter(({ id }) => plan.members.includes(id)).flatMap(({ id, member }) => {
      if (member?.cluster !== plan.cluster) return `${id}: it is not in cluster ${plan.cluster}`;
      if (member.blocker !== null) return `${id}: ${member.blocker}`;
      const follows = member.term === plan.term && member.leader === plan.primary;
      return follows ? [] : `${id}: it does not replicate from the primary ${plan.primary}`;
    }),
  ];
}

/** The agents check this too, but only after they have left the cluster. */
function refuseMinority(inspections: readonly MemberInspection[], plan: ReleasePlan): void {
  const record = inspections.find(({ released }) =>
    released?.plan.cluster === plan.cluster && released.voters
  )?.released;
  const refusal = quorumRefusal(record ?? { plan }, inspections.map(({ id }) => id));
  if (refusal === null) return;
  throw new Refusal(`Cannot release the cluster: ${refusal}`, {
    next: "start one more of those agents, then repeat the command",
  });
}

function required<T>(replies: readonly NodeResult<T>[], next: string) {
  const failures = failuresIn(replies);
  if (failures.length === 0) return valuesIn(replies);
  throw new Refusal(`Cannot release the cluster: ${failures.join("; ")}`, { next });
}

function refuseAny(reasons: readonly string[]): void {
  if (reasons.length === 0) return;
  throw new Refusal(`Cannot release the cluster, nothing was changed: ${reasons.join("; ")}`, {
    next: "run xenon why, or remove that node with xenon cluster remove",
  });
}
