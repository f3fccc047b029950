/** Why `xenon join` refuses: a mistake in the request, the state of the cluster, or this host's data. */
import { quorumOf } from "../../../raft/model/quorum.ts";
import {
  canAcknowledge,
  canReplaceMembers,
  lacksServers,
  withoutReinstalled,
} from "./conditions.ts";
import { type Gathered, statusesOf } from "./gather.ts";
import {
  type ClusterFacts,
  dataOfMember,
  hasOldEntry,
  hasStarted,
  isMember,
  type JoinFacts,
  type JoinObstacle,
  staysIdle,
} from "./join_facts.ts";
import { fullCount, hasVacancy } from "./redundancy.ts";

type Found = JoinObstacle | null;

const untilWrites = "once writes are back";
const followWhy = "follow xenon why on a member, and then repeat xenon join";

function obstacle(name: string, message: string, next: string): JoinObstacle {
  return { name, message, next };
}

/** What no change of the cluster's health resolves. */
export function lastingObstacle(facts: ClusterFacts, dead: string | undefined): Found {
  const { local, request: { replace }, progress, cluster: { view } } = facts;
  if (hasOldEntry(facts) && dead !== local) {
    const next = `to take its place, run xenon join --replace ${local}`;
    return obstacle("address_taken", `The cluster already has a member at ${local}`, next);
  }
  const isNew = replace !== undefined && progress.prepared === false &&
    replace !== progress.replace;
  if (isNew && !view.members.includes(replace)) {
    const next = `name a member (${view.members.join(", ") || "there is none"}), or omit ` +
      "--replace if it has already been evicted or removed";
    return obstacle("not_member", `Cannot replace ${replace}: it is not a member`, next);
  }
  return roleMistake(facts, dead) ?? (dead === undefined ? null : replacementMistake(facts, dead));
}

/** The first run stores the role in the configuration, which a later option does not change. */
function roleMistake(facts: ClusterFacts, dead: string | undefined): Found {
  const { local, configured, request, cluster: { view } } = facts;
  const mistake = (message: string, next: string) => obstacle("wrong_role", message, next);
  const votes = (id = "") => view.members.includes(id) && !view.idle.includes(id);
  if (view.members.includes(local) && dead === undefined) {
    if (!request.idle || !votes(local)) return null;
    return mistake(
      `${local} is already a member that votes`,
      `on another member, run xenon cluster remove ${local}, and then xenon cluster addidle ${local}`,
    );
  }
  if (request.idle && !configured.superIdle || request.witness && !configured.witness) {
    const option = request.idle ? "--idle" : "--witness";
    return mistake(
      `${configured.path} was written without ${option}`,
      `stop the agent, remove that file, and run xenon join ${option} with a new token`,
    );
  }
  if (configured.witness && votes(dead) && dead !== view.witness && !isMember(facts)) {
    const next = "replace it with a host that has MySQL";
    const cannot = `A witness cannot replace ${dead}, because`;
    if (view.pair) return mistake(`${cannot} only one server would be left`, next);
    if (view.witness !== null) {
      const other = `${next}, or name the witness, ${view.witness}`;
      return mistake(`${cannot} the cluster already has one`, other);
    }
  }
  if (!configured.superIdle) return null;
  if (!hasStarted(view)) {
    return mistake(
      "An idle member cannot join before the cluster has started",
      `repeat xenon init --invite on ${view.id} without this host, run xenon join on the ` +
        "other hosts, and then repeat it here",
    );
  }
  if (!votes(dead)) return null;
  return mistake(
    `An idle member cannot replace ${dead}, which has a vote`,
    `to continue with one voter less, run xenon cluster remove ${dead} on a member, ` +
      "and then xenon join without --replace",
  );
}

/** Why this host must not remove `dead`. A removal that has begun is finished in any case. */
export function replacementMistake(facts: ClusterFacts, dead: string): Found {
  const { local, progress, done, cluster } = facts;
  const { view } = cluster;
  if (done.has("remove")) return null;
  const present = withoutReinstalled(cluster);
  if (statusesOf(present.nodes).some(({ id }) => id === dead)) {
    const next = `run xenon join without --replace, and then xenon cluster remove ${dead}`;
    return obstacle("agent_running", `Cannot replace ${dead}: its agent is running`, next);
  }
  if (!view.voters.includes(dead)) return null;
  if (hasVacancy(view)) {
    const message = `Cannot replace ${dead}: an earlier replacement has not finished`;
    const next = dead === local
      ? "repeat xenon join on the host of that replacement, or join another host, and then repeat this command"
      : "repeat xenon join on its host, or run xenon join without --replace to take that place";
    return { name: "vacancy_open", message, next, until: "once the current replacement has ended" };
  }
  // The dead member would leave a vacancy that no host fills.
  const isNeeded = progress.contacts === undefined && view.quorum.n % 2 === 1 ||
    lacksServers(present, view.pair ? view.lowestCount : fullCount(view));
  if (dead === local || !view.voters.includes(local) || !isNeeded) return null;
  const next = `run xenon invite HOST here, and xenon join --replace ${dead} on that new host`;
  return obstacle("already_voter", `This host cannot replace ${dead}: it is a voter itself`, next);
}

export function unreachable({ progress: { contacts = [] } }: JoinFacts): JoinObstacle {
  const message = `Cannot reach the agent on ${[...new Set(contacts)].join(" or ")}`;
  const next = "start an agent there, or allow more time with --timeout, and repeat xenon join";
  return { name: "no_primary", message, next, until: "once there is a primary" };
}

export function noPrimary({ cluster }: ClusterFacts, why = "the cluster has no primary") {
  return {
    name: "no_primary",
    message: `Cannot join: ${why}`,
    details: failuresIn(cluster),
    next: `run xenon why on ${cluster.view.id}, and then repeat xenon join`,
    until: "once there is a primary",
  };
}

function failuresIn({ nodes }: Gathered): readonly string[] {
  return nodes.flatMap((node) => "failed" in node ? `${node.id}: ${node.failed.message}` : []);
}

/** Why the leader could not finish the changes that remain. */
export function clusterObstacle(facts: ClusterFacts, dead: string | undefined): Found {
  const { local, cluster } = facts;
  const { view } = cluster;
  const servers = view.voters.filter((id) => id !== view.witness).length;
  // Such a witness would get its vote only after a server has joined.
  if (facts.configured.witness && (servers < 2 || hasVacancy(view) && view.witness !== null)) {
    const next = "join a host that has MySQL first, and then repeat xenon join";
    const message = "A witness cannot get a vote while the cluster lacks a server";
    return { name: "server_first", message, next, until: "once another server has joined" };
  }
  if (dead === undefined && !hasVacancy(view)) return growthObstacle(facts);
  if (dead === undefined && staysIdle(facts)) return null;
  const present = withoutReinstalled(cluster);
  if (view.pair && dead !== undefined && lacksServers(present, view.lowestCount)) {
    // The removal of a host whose agent runs would be refused.
    const alone = dead === local
      ? "xenon config set raft.min-acknowledgements 0 (and 1 afterwards)"
      : `xenon cluster remove ${dead}`;
    const message = `Cannot replace ${dead}: commits wait for it, which blocks the copy`;
    const next =
      `to let the primary continue alone meanwhile, run ${alone} there, and repeat xenon join`;
    return { name: "pair_waits", message, next, until: untilWrites };
  }
  if (view.pair || fullCount(view) === 0) return null;
  const lowest = fullCount(view) - Number(view.reducible || view.reduced !== null);
  if (!lacksServers(present, lowest) && canReplaceMembers(cluster)) return null;
  const action = dead === undefined ? "finish the replacement" : `replace ${dead}`;
  return {
    name: "too_few_servers",
    message: `Cannot ${action}: too few of the other servers respond`,
    details: failuresIn(cluster),
    next: `if they are only slow, allow more time with --timeout; otherwise ${followWhy}`,
    until: untilWrites,
  };
}

/** A further voter may raise the wait count, for which enough servers must acknowledge. */
function growthObstacle(facts: ClusterFacts): Found {
  const { cluster } = facts;
  const { view } = cluster;
  if (staysIdle(facts)) return null;
  const replicas = view.voters.filter((id) => id !== view.id && id !== view.witness);
  const running = statusesOf(withoutReinstalled(cluster).nodes);
  const present = running.filter((status) => fullCount(view) === 0 || canAcknowledge(status));
  const missing = replicas.filter((id) => !present.some((status) => status.id === id));
  const { k } = quorumOf(view.quorum.n + 1);
  if (missing.length === 0 || replicas.length - missing.length >= k) return null;
  const dead = missing.find((id) => !running.some((status) => status.id === id));
  const message = `This host could not vote while the primary lacks ${missing.join(", ")}`;
  const next = dead === undefined
    ? followWhy
    : `to take the place of ${dead}, run xenon join --replace ${dead}; otherwise bring it back first`;
  return { name: "servers_missing", message, next, until: untilWrites };
}

/** The data of a member that replaces itself, or of an earlier copy, serves no other purpose. */
function isClustersData({ local, request, progress }: JoinFacts): boolean {
  return (request.replace ?? progress.replace) === local || progress.copied === true;
}

/** Whether a copy is due. One run makes at most one. */
export function needsCopy(facts: ClusterFacts): boolean {
  const { configured, request, progress: { copyAfter, copied, prepared }, data, own, done } = facts;
  if (configured.witness || isMember(facts) || done.has("copy")) return false;
  if (copyAfter !== undefined) return true;
  if (data.kind === "outdated" && isClustersData(facts)) return true;
  if (data.kind === "stopped" && (!prepared || own?.mysqld.noData)) return true;
  // The server has been initialized again since its copy.
  if (data.kind === "empty" && data.detail) return true;
  if (copied) return request.discardData === true && data.kind === "foreign";
  return request.discardData === true || data.kind === "empty";
}

/** Why this server can neither keep its data nor get a copy. */
export function dataObstacle(facts: ClusterFacts): Found {
  const { local, request, progress, own, data, cluster: { view } } = facts;
  const { kind, detail = "" } = data;
  if (isMember(facts)) {
    if (own === null || !["foreign", "outdated"].includes(dataOfMember(own).kind)) return null;
    const message = `This host cannot catch up with the primary: ${own.message}`;
    return { name: "learner_stuck", message, next: followWhy, until: "once it is rebuilt" };
  }
  if (progress.copyAfter !== undefined) return null;
  const copies = needsCopy(facts);
  const refusal = (message: string, next: string) => obstacle(`data_${kind}`, message, next);
  if (kind === "uncompared") return noPrimary(facts, detail);
  if (kind === "unreadable" || kind === "stopped" && !copies) {
    const next = "run xenon doctor, and then repeat xenon join";
    return refusal(`Cannot read MySQL on this host: ${detail}`, next);
  }
  if (copies && data.hasReplicas && !isClustersData(facts)) {
    return refusal(
      "Cannot discard the data of this server, because it has replicas",
      "check that this is the right host; to keep the data, omit --discard-data",
    );
  }
  if (copies && data.sourceLacksGtids) {
    return refusal(
      `${view.id} does not use GTIDs, so a copy would miss its later writes`,
      "run xenon cluster add NODES --enable-gtid on the existing servers (for one server, " +
        "with --alone), and then repeat xenon join",
    );
  }
  if (copies || kind !== "foreign" && kind !== "outdated") return null;
  // A copy of data that has no GTIDs cannot be recognized, and an adoption compares the servers itself.
  if (progress.copied && !(detail && hasStarted(view))) return null;
  const gtids = detail && ` (${detail})`;
  const what = kind === "outdated"
    ? `lacks transactions${gtids} that the binary logs of ${view.id} no longer have`
    : `has ${detail ? `transactions${gtids}` : "data"} that did not come from ${view.id}`;
  const options = request.replace === undefined ? "" : ` --replace ${request.replace}`;
  const review = own?.id === local && own.cluster !== null ? "read xenon why, and " : "";
  return refusal(
    `MySQL on this host ${what}`,
    `the data is unchanged; to replace it, ${review}run xenon join${options} --discard-data`,
  );
}
