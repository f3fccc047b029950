/**
 * Operator-facing messages for the reasons in reason.ts. Many are shown after a node name, on any
 * host.
 */
import { counted } from "./quorum.ts";
import { type Cause, type Facts, fixedMessages, type Reason, type ReasonName } from "./reason.ts";
import type { MemberKind, Millis } from "./types.ts";
import type { ServerView } from "./server_view.ts";

/** Formats a reason. */
export function reasonMessage(cause: Cause): string {
  if (typeof cause === "string") return cause;
  if (hasFixedMessage(cause)) return fixedMessages[cause.name];
  // The compiler cannot match each name to its details across the union.
  return (formatters[cause.name] as (facts: Reason) => string)(cause);
}

/** Formats a duration, for example "1 h 58 min". */
export function formatDuration(ms: Millis): string {
  const minutes = Math.round(ms / 60_000);
  if (ms <= 59_000) return `${Math.ceil(ms / 1000)} s`;
  const hours = Math.floor(minutes / 60);
  const rest = minutes % 60;
  return [...hours > 0 ? [`${hours} h`] : [], ...rest > 0 ? [`${rest} min`] : []].join(" ");
}

/** Messages that are worded differently when a node reports why it is ineligible. */
const ineligibilityMessages: { readonly [Name in ReasonName]?: string } = {
  witness: "a witness holds no data",
};

/** Formats the reason why a node cannot become the primary. */
export function peerReasonMessage(cause: Cause): string {
  return (typeof cause === "string" ? undefined : ineligibilityMessages[cause.name]) ??
    reasonMessage(cause);
}

export function describeUnlogged(
  { node, tables }: { readonly node: string; readonly tables: readonly string[] },
): string {
  return `the rows that ${node} has in no binary log (at least in ${tables.join(", ")})`;
}

/** The wire form of a refusal. */
export function reportedRefusal(
  refused: Reason | null,
): { readonly refused: string | null; readonly refusedName?: ReasonName } {
  return refused === null
    ? { refused }
    : { refused: reasonMessage(refused), refusedName: refused.name };
}

/** The wire form of the reason why this node cannot become the primary. */
export function reportedIneligibility(
  ineligible: Reason | null,
): { readonly ineligible: string | null; readonly ineligibleName?: ReasonName } {
  return ineligible === null
    ? { ineligible }
    : { ineligible: peerReasonMessage(ineligible), ineligibleName: ineligible.name };
}

function hasFixedMessage(reason: Reason): reason is { readonly name: keyof typeof fixedMessages } {
  return Object.hasOwn(fixedMessages, reason.name);
}

const formatters: { readonly [Name in keyof Facts]: (facts: Facts[Name]) => string } = {
  agent_started: ({ witness }) => witness ? "started" : "the agent is starting",
  server_unavailable: ({ health, shuttingDown }) => {
    if (shuttingDown) return "MySQL is shutting down";
    return `MySQL is ${health === undefined ? "not available" : healthLabels[health]}`;
  },
  server_stalled: ({ cause }) => `waiting for the stalled MySQL, because ${reasonMessage(cause)}`,
  server_unfit: ({ cause }) => reasonMessage(cause),
  applier_failed: ({ cause }) => reasonMessage(cause),
  replication_held: ({ cause }) => reasonMessage(cause),
  replica_delayed: ({ seconds }) => `the server is a delayed replica (${seconds} s)`,
  transactions_lost: ({ transactions }) =>
    `the server lost ${transactions}, which it may have acknowledged`,
  committed_missing: ({ transactions }) =>
    `this server lacks ${transactions}, which the former primary committed`,
  unlogged_missing: (unlogged) =>
    `it lacks ${describeUnlogged(unlogged)}; "xenon why" shows how to copy them`,
  acknowledged_only_here: ({ transactions }) =>
    `only this server has ${transactions}, which clients saw committed: keep its data, and see ` +
    "docs/snapshots.md",
  server_reverted: ({ transactions }) =>
    "the server went back in time, as after a revert to a snapshot: it has lost its own " +
    `transactions ${transactions}`,
  gtids_reused: ({ transactions }) =>
    `the cluster has lost ${transactions} because a member went back in time, and this server has ` +
    "them: keep its data, and see docs/snapshots.md",
  transactions_extra: ({ transactions }) =>
    `the server has ${transactions}, which the primary lacks`,
  transactions_skipped: ({ transactions }) =>
    `the server lacks ${transactions}, written under its own server_id`,
  transactions_uncertain: ({ cause }) => reasonMessage(cause),
  diverged: ({ node, transactions }) =>
    `errant transactions may have changed data on ${node}: ${transactions}`,
  rows_unverified: ({ node }) =>
    `${node} may lack rows, because it joined empty or its tables outside InnoDB are not repaired yet`,
  freeze_failed: ({ cause }) => `could not stop the replication receiver: ${reasonMessage(cause)}`,
  promotion_failed: ({ cause }) => `the promotion failed: ${reasonMessage(cause)}`,
  last_promotion_failed: ({ cause }) => `the last promotion failed: ${reasonMessage(cause)}`,
  leading_vetoed: ({ cause }) => `leader-check-command rejected the node: ${reasonMessage(cause)}`,
  fence_failed: ({ cause }) => reasonMessage(cause),

  quorum_silent: ({ ms }) => `no quorum answered for ${ms} ms`,
  successor_sooner: ({ node }) =>
    `the applier is still busy, and ${node} has all transactions and can be writable sooner`,
  successor_backlog: ({ node }) => `a failover would wait for the applier of ${node}`,
  successor_missing: ({ cause, request }) => {
    const situation = request === "leave"
      ? "a stop was requested and no switchover was possible"
      : "the node is the leader and no other node can take over";
    return `${situation}: ${reasonMessage(cause)}`;
  },
  leader_resigned: ({ cause }) => `the leader resigned: ${reasonMessage(cause)}`,
  later_term: ({ node, term }) => `${node} is in term ${term}`,
  later_leader: ({ node, term }) => `${node} is the leader of term ${term}`,

  not_standing: ({ cause }) => `not a candidate: ${reasonMessage(cause)}`,
  not_elected: ({ cause }) => `not elected: ${reasonMessage(cause)}`,
  vote_refused: ({ node, cause }) => `${node}: ${reasonMessage(cause)}`,
  votes_conditional: ({ nodes }) =>
    `${nodes.join(", ")} may have lost received transactions in a restart, ` +
    "so an election needs the votes of all voters",
  votes_missing: ({ nodes, needed, voters }) =>
    `no answer from ${nodes.join(" and ")}; an election needs ${needed} of ${voters} votes`,
  writes_elsewhere: ({ node }) =>
    `${node} continued with fewer acknowledgements, and may have writes that the other voters lack`,
  member_list_outdated: ({ node, epoch }) => `${node} has a newer member list (version ${epoch})`,
  paused: ({ node }) =>
    `failovers are paused and ${node} was the last leader; run "xenon cluster resume" to allow a failover`,
  rival_asking: ({ node }) => `${node} is requesting pre-votes for the same term`,
  rival_standing: ({ node, term }) => `${node} is a candidate in term ${term}`,

  term_passed: ({ term }) => `already in term ${term}`,
  vote_given: ({ node, term }) =>
    `already voted${node === null ? "" : ` for ${node}`} in term ${term}`,
  leader_known: ({ node, term }) => `${node} is already the leader of term ${term}`,
  leader_alive: ({ node, ms }) => `received a heartbeat from leader ${node} ${ms} ms ago`,
  no_vote: ({ kind }) => `the node is ${kindLabels[kind]} and has no vote`,
  candidate_list_outdated: ({ epoch }) => `the member list has changed (now version ${epoch})`,
  candidate_without_vote: ({ kind }) => `the candidate is ${kindLabels[kind]}`,
  candidate_outdated: ({ term, candidateTerm }) =>
    `the voter has data from term ${term}, the candidate only from term ${candidateTerm}`,
  candidate_stray: ({ transactions }) =>
    `the candidate has diverged: it has ${transactions}, which a failover discarded`,
  candidate_lacks: ({ transactions }) =>
    `the candidate lacks ${transactions}, which the voter may have acknowledged`,
  standing: ({ term }) => `already a candidate in term ${term}`,
  leading: ({ term }) => `already the leader of term ${term}`,

  heartbeat_refused: ({ node, cause }) => `${node}: ${reasonMessage(cause)}`,
  stranger_refused: ({ node, cause }) => `${node}: ${reasonMessage(cause)}`,
  other_cluster: ({ cluster, theirs }) =>
    `this node belongs to cluster ${cluster}, not to ${theirs}`,
  not_leading: ({ role }) =>
    `the node is not the leader (role: ${role}); send the request to the leader`,
  busy: ({ role }) => `the node is busy (role: ${role})`,
  not_following: ({ node, term }) =>
    `the node is not following ${node}${term === undefined ? "" : ` in term ${term}`}`,
  consent_outdated: ({ term, consentTerm }) =>
    `the leadership transfer is for term ${consentTerm}, but the node is in term ${term}`,
  cluster_joined: ({ cluster }) => `the node already belongs to cluster ${cluster}`,
  founding_promised: ({ node, nodes }) =>
    `the node is reserved for a bootstrap started by ${node} (members: ${nodes.join(", ")})`,

  cluster_led: ({ node }) => `${node} is the leader`,
  election_possible: ({ nodes }) => `${nodes.join(" or ")} can be elected without data loss`,
  survivor_unready: ({ node, cause, reason }) =>
    reason === "server_unavailable"
      ? `MySQL on ${node} is down, so its GTID set is unknown`
      : `${node} is reachable but cannot take part: ${cause}`,
  survivors_changed: ({ nodes }) =>
    `the reachability of ${nodes.join(", ")} has changed since the check; run the command again`,
  survivor_stray: ({ node, transactions }) =>
    `${node} has diverged: it has ${transactions}, which a failover discarded`,
  survivor_has_unlogged: ({ node }) =>
    `${node} has rows that are in no binary log, which would be lost`,
  survivor_ahead: ({ node, transactions }) => `${node} has ${transactions}, which would be lost`,
  left_out: ({ self, node, transactions }) => {
    const evicted = "this node was evicted by a forced failover";
    if (node === null) return evicted;
    if (transactions === null) {
      return `${evicted}; start MySQL here to check for transactions that the cluster lacks, or ` +
        `run xenon mysql rebuildme --from=${node} --force here, then xenon cluster add ${self} on ${node}`;
    }
    const add = `xenon cluster add ${self} on ${node}`;
    return transactions === ""
      ? `${evicted}; to rejoin, run ${add}`
      : `${evicted}; only this server has ${transactions}, which clients may have seen committed: run xenon mysql ` +
        `rebuildme --from=${node} --force here, which saves them first, then ${add}`;
  },

  leader_lacks: ({ node, transactions }) => `primary ${node} lacks ${transactions}`,
  voted: ({ node }) => `voted for ${node}`,

  handed_over: ({ node }) => `transferred leadership to ${node}`,
  handover_given_up: ({ cause }) =>
    `switchover aborted, the leader is unchanged: ${reasonMessage(cause)}`,
  takeover_refused: ({ cause }) => reasonMessage(cause),
  handover_pending: ({ node }) => `a switchover to ${node} is in progress`,
  handover_vetoed: ({ cause }) =>
    `the leader's switchover-check-command rejected the switchover: ${reasonMessage(cause)}`,
  successors_refused: ({ causes }) => [...new Set(causes.map(reasonMessage))].join("; "),
  successor_awaited: ({ cause, causes }) => {
    const message = reasonMessage(cause);
    const name = typeof cause === "object" ? cause.name : null;
    const refusals = causes.map(reasonMessage);
    if (name !== "super_idle" && name !== "priority_zero") {
      return [`${message}; it stays read-only until another node can take over`, ...refusals].join(
        "; ",
      );
    }
    if (causes.length === 0) {
      return `${message}, and no other voter can become the primary: set [raft] priority above 0 on one of them ` +
        "and restart its agent";
    }
    const setting = name === "super_idle" ? "super-idle = false" : "priority above 0";
    return `${message}, and no other node can take over yet: ${refusals.join("; ")}; ` +
      `to make this node the primary, set [raft] ${setting} and restart its agent`;
  },
  successor_without_vote: ({ node, kind }) =>
    `${node} is ${kind === null ? "not a member" : kindLabels[kind]}`,
  successor_silent: ({ node, before }) => `${node} ${before ? "became" : "is"} unreachable`,
  successor_list_outdated: ({ node }) => `${node} has not stored the current member list yet`,
  successor_unfit: ({ node, cause }) =>
    `${node} cannot become the primary: ${reasonMessage(cause)}`,
  successor_without_clients: ({ node }) =>
    `clients could not reach ${node} at the virtual IP: check its interface and bind_address`,
  successor_login_failed: ({ node }) =>
    `${node} cannot be promoted because new logins to its MySQL fail: see its status`,
  successor_out_of_reach: ({ node, transactions }) =>
    `${node} lacks ${transactions}, which the primary's binary log does not have: rebuild it from the primary`,
  successor_errant: ({ node, transactions }) => `${node} has errant transactions: ${transactions}`,
  successor_emptied: ({ node }) =>
    `a restart emptied a MEMORY table on ${node}: compare it with "xenon errant accept ${node}"`,
  successor_unconnected: ({ node }) => `${node} is not replicating from the primary`,
  successor_behind: ({ node, unapplied }) =>
    `${node} has ${unapplied} transactions to apply, and writes would be down until it has caught up`,
  successor_applying: ({ node, seconds }) =>
    `${node} has been applying one large transaction for ${seconds} s, and writes would be down ` +
    "until it finishes; try again afterwards",
  successor_not_in_step: ({ node }) =>
    `${node} has not yet received the leader's entire binary log`,
  primary_inaccessible: ({ cause }) =>
    "the primary's agent cannot connect to its MySQL, which a switchover needs: " +
    reasonMessage(cause),

  change_pending: ({ node }) => `the membership change for ${node} is still in progress`,
  acknowledgements_reduced: ({ node }) =>
    `no voter can be removed while ${node} commits with fewer acknowledgements: bring the ` +
    'missing servers back, or replace them with "xenon invite" and "xenon join --replace"',
  change_waiting: ({ node, acknowledgements }) => {
    const replicas = counted(acknowledgements, "semi-sync replica");
    return `the membership change for ${node} is waiting for ${replicas} to connect`;
  },
  change_failed: ({ node, cause }) =>
    `the membership change for ${node} failed and will be retried: ${reasonMessage(cause)}`,
  access_failed: ({ cause }) => reasonMessage(cause),
  member_not_idle: ({ kind }) =>
    `the node is ${kindLabels[kind]}, not idle: remove it with "xenon cluster remove"`,
  member_already: ({ kind, wanted }) => {
    if (wanted === "learner") return "the node is already a member";
    return kind === "idle"
      ? "the node is already idle"
      : `the node is ${kindLabels[kind]}: remove it first, then add it as idle`;
  },
  voters_missing: ({ acknowledgements, voters, witness }) =>
    `writes need ${counted(acknowledgements, "acknowledgement")}, but only ` +
    `${counted(voters, "other voter")} could acknowledge: ` +
    (witness === null
      ? "add another voter first"
      : `remove ${witness} first, or replace a dead server with "xenon join --replace"`),
  voters_away: ({ acknowledgements, voters }) =>
    `writes need ${counted(acknowledgements, "acknowledgement")}, but only ` +
    `${counted(voters, "other voter is", "other voters are")} acknowledging: ` +
    "bring the others back first",
  voters_behind: ({ acknowledgements, nodes }) => {
    const [are, they] = nodes.length === 1 ? ["is", "it has"] : ["are", "they have"];
    return `writes need ${counted(acknowledgements, "acknowledgement")}, but ` +
      `${nodes.join(", ")} ${are} lagging: wait until ${they} caught up`;
  },
  voters_silent: ({ needed, voters, nodes }) => {
    const [are, them] = nodes.length === 1 ? ["is", "it"] : ["are", "them"];
    return `a new member list must be stored by ${needed} of ${voters} voters, but ` +
      `${nodes.join(", ")} ${are} unreachable: bring ${them} back first`;
  },
};

/** Describes a server that cannot be used: "MySQL is down: ...". */
export function serverStateMessage(
  { health, ineligible }: Pick<ServerView, "health" | "ineligible">,
): string {
  if (isStarting({ ineligible })) return fixedMessages.server_starting;
  return `MySQL is ${healthLabels[health]}: ${reasonMessage(ineligible ?? "no reason known")}`;
}

/** The protocol treats such a server as down. */
export function isStarting({ ineligible }: Pick<ServerView, "ineligible">): boolean {
  return typeof ineligible === "object" && ineligible?.name === "server_starting";
}

const healthLabels: Readonly<Record<ServerView["health"], string>> = {
  unknown: "in an unknown state",
  alive: "running",
  blocked: "waiting for semi-sync acknowledgements",
  hung: "not responding",
  dead: "down",
};

const kindLabels: Readonly<Record<MemberKind, string>> = {
  voter: "a voter",
  witness: "a witness",
  leaving: "being removed",
  learner: "a learner",
  idle: "idle",
};
