/** Decides whether a joining host takes the place of a dead member. */
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import {
  canAcknowledge,
  hasLostState,
  lacksServers,
} from "../../agent/diagnosis/cluster/conditions.ts";
import { type Gathered, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { fullCount, hasVacancy } from "../../agent/diagnosis/cluster/redundancy.ts";
import { quorumOf } from "../../raft/model/quorum.ts";
import { failuresIn } from "../calls.ts";
import { memberNamed, withoutReinstalled } from "../members.ts";
import type { JoinGoal, Joining } from "./ports.ts";
import type { JoinState } from "./progress.ts";
import { requireRole } from "./role.ts";

export type Replacement =
  | { readonly kind: "none" }
  /** A member has this host's address, and the operator has not asked to replace it. */
  | { readonly kind: "address_taken" }
  | {
    readonly kind:
      | "possible"
      | "not_member"
      | "agent_running"
      | "already_voter"
      | "vacancy_open"
      | "too_few_servers";
    readonly dead: string;
  };

export function decideReplacement(members: Gathered, { local, request, state }: {
  readonly local: string;
  readonly request: JoinGoal;
  readonly state: JoinState;
}): Replacement {
  const { view, nodes } = members;
  const { prepared = true, replace: begun } = state;
  // This host may have the host name of the member that it replaces.
  const others = nodes.filter((node) =>
    node.id !== local || "failed" in node || hasLostState(node.ok)
  );
  const dead = request.replace === undefined
    ? begun
    : memberNamed(request.replace, { nodes: others });
  const own = statusesOf(nodes).find(({ id }) => id === local);
  const isNew = !prepared || own !== undefined && own.cluster !== null && hasLostState(own);
  if (view.members.includes(local) && isNew && dead !== local) return { kind: "address_taken" };
  if (dead === undefined || dead === local && prepared) return { kind: "none" };
  if (!view.members.includes(dead)) {
    return prepared || dead === begun ? { kind: "none" } : { kind: "not_member", dead };
  }
  const present = withoutReinstalled(members);
  if (statusesOf(present.nodes).some(({ id }) => id === dead)) {
    return { kind: "agent_running", dead };
  }
  if (hasVacancy(view) && view.voters.includes(dead)) return { kind: "vacancy_open", dead };
  const needed = view.pair ? view.lowestCount : fullCount(view);
  if (!lacksServers(present, needed)) return { kind: "possible", dead };
  // A host that already votes cannot replace another voter during a shortage. The dead member would
  // be removed, and no server would take its place.
  if (view.voters.includes(local) && dead !== local) return { kind: "already_voter", dead };
  const mayLower = view.role === "LEADER" && (view.reduced || view.reducible) &&
    !lacksServers(present, fullCount(view) - 1);
  return { kind: mayLower ? "possible" : "too_few_servers", dead };
}

/** The servers whose absence keeps the primary from giving a new member its vote. Usually none. */
export function obstaclesToGrowth(members: Gathered): readonly string[] {
  const { view } = members;
  if (view.role !== "LEADER" || hasVacancy(view)) return [];
  const replicas = view.voters.filter((id) => id !== view.id && id !== view.witness);
  const present = statusesOf(withoutReinstalled(members).nodes)
    .filter((status) => fullCount(view) === 0 || canAcknowledge(status));
  const missing = replicas.filter((id) => !present.some((status) => status.id === id));
  return replicas.length - missing.length < quorumOf(view.quorum.n + 1).k ? missing : [];
}

function requireGrowth({ cluster, settings, progress }: Joining, members: Gathered): void {
  const staysIdle = settings.config.raft.superIdle || progress.state.idle;
  if (staysIdle || progress.state.contacts === undefined) return;
  const missing = members.view.voters.includes(cluster.local) ? [] : obstaclesToGrowth(members);
  if (missing.length === 0) return;
  const running = statusesOf(withoutReinstalled(members).nodes).map(({ id }) => id);
  const dead = missing.find((id) => !running.includes(id));
  throw new Refusal(`This host could not vote while the primary lacks ${missing.join(", ")}`, {
    next: dead === undefined
      ? "follow xenon why on a member, and then repeat xenon join"
      : `to take the place of ${dead}, run xenon join --replace ${dead}; otherwise bring it back first`,
  });
}

/** Refuses a role or a replacement that is a mistake or could not finish. Records a replacement. */
export async function planReplacement(joining: Joining, members: Gathered): Promise<void> {
  const { request, progress, cluster: { local } } = joining;
  const { view, nodes } = members;
  const replacement = decideReplacement(members, { local, request, state: progress.state });
  if (replacement.kind === "address_taken") {
    throw new Refusal(`The cluster already has a member at ${local}`, {
      next: `to take its place, run xenon join --replace ${local}`,
    });
  }
  requireRole(view, {
    local,
    request,
    configPath: joining.system.configPath,
    configured: joining.settings.config.raft,
    replaces: replacement.kind === "none" ? undefined : replacement.dead,
  });
  if (replacement.kind === "none") return requireGrowth(joining, members);
  const { kind, dead } = replacement;
  if (kind === "not_member") {
    throw new Refusal(`Cannot replace ${dead}: it is not a member`, {
      next: `name a member (${view.members.join(", ") || "there is none"}), or omit --replace ` +
        "if it has already been evicted or removed",
    });
  }
  if (kind === "agent_running") {
    await progress.update({ replace: undefined });
    throw new Refusal(`Cannot replace ${dead}: its agent is running`, {
      next: `run xenon join without --replace, and then xenon cluster remove ${dead}`,
    });
  }
  if (kind === "already_voter") {
    throw new Refusal(`This host cannot replace ${dead}: it is a voter itself`, {
      next: `run xenon invite HOST here, and xenon join --replace ${dead} on that new host`,
    });
  }
  if (kind === "vacancy_open") {
    await progress.update({ replace: undefined });
    throw new Refusal(`Cannot replace ${dead}: an earlier replacement has not finished`, {
      next: dead === local
        ? "repeat xenon join on the host of that replacement, or join another host, and then repeat this command"
        : "repeat xenon join on its host, or run xenon join without --replace to take that place",
    });
  }
  // Recorded first, so that the command can be repeated after a forced failover has evicted it.
  // `idle` also lists learners, such as the host of a replacement that has failed.
  const idle = view.idle.includes(dead) && !view.learners?.includes(dead);
  await progress.update({ replace: dead, idle });
  if (kind === "too_few_servers" && view.pair && view.role === "LEADER") {
    // The removal of a host whose agent runs would be refused.
    const alone = dead === local
      ? "xenon config set raft.min-acknowledgements 0 (and 1 afterwards)"
      : `xenon cluster remove ${dead}`;
    throw new Refusal(`Cannot replace ${dead}: commits wait for it, which blocks the copy`, {
      next:
        `to let the primary continue alone meanwhile, run ${alone} there, and repeat xenon join`,
    });
  }
  if (kind === "too_few_servers") {
    throw new Refusal(`Cannot replace ${dead}: too few of the other servers respond`, {
      details: failuresIn(nodes),
      next:
        "if they are only slow, allow more time with --timeout; otherwise follow xenon why on a member, and then repeat xenon join",
    });
  }
}
