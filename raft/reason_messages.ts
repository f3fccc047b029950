/** The sentences of reasons, in the first person of the node that has them. */
import { counted } from "./quorum.ts";
import { type Cause, type Facts, fixedMessages, type Reason, type ReasonName } from "./reason.ts";
import type { Millis } from "./types.ts";

/** The sentence of a reason, in the first person of the node that has it. */
export function reasonMessage(cause: Cause): string {
  if (typeof cause === "string") return cause;
  if (isPlain(cause)) return fixedMessages[cause.name];
  // Each name has the words for its own facts, which the compiler cannot follow through the union.
  return (words[cause.name] as (facts: Reason) => string)(cause);
}

/** A span of time as people say it: "1 h 58 min". */
export function formatDuration(ms: Millis): string {
  const minutes = Math.round(ms / 60_000);
  if (minutes < 1) return `${Math.ceil(ms / 1000)} s`;
  const [hours, rest] = [Math.floor(minutes / 60), minutes % 60];
  return [...hours > 0 ? [`${hours} h`] : [], ...rest > 0 ? [`${rest} min`] : []].join(" ");
}

/** What the others are told of this node, in the third person where that differs. */
const ofOthers: { readonly [Name in ReasonName]?: string } = {
  disabled: "it is disabled by an operator",
  witness: "a witness holds no data",
  priority_zero: "it never takes writes, as its [raft] priority is 0",
  vote_pending: "busy",
};

/** The sentence of a reason as the others say it of this node. */
export function peerReasonMessage(cause: Cause): string {
  return (typeof cause === "string" ? undefined : ofOthers[cause.name]) ?? reasonMessage(cause);
}

/** A refusal for another node: agents of earlier versions send, and understand, the sentence alone. */
export function reportedRefusal(
  refused: Reason | null,
): { readonly refused: string | null; readonly refusedName?: ReasonName } {
  return refused === null
    ? { refused }
    : { refused: reasonMessage(refused), refusedName: refused.name };
}

/** The same for the reason why this node could not lead. */
export function reportedIneligibility(
  unfit: Reason | null,
): { readonly unfit: string | null; readonly unfitName?: ReasonName } {
  return unfit === null ? { unfit } : { unfit: peerReasonMessage(unfit), unfitName: unfit.name };
}

function isPlain(reason: Reason): reason is { readonly name: keyof typeof fixedMessages } {
  return Object.hasOwn(fixedMessages, reason.name);
}

const words: { readonly [Name in keyof Facts]: (facts: Facts[Name]) => string } = {
  agent_started: ({ witness }) => witness ? "started" : "the agent starts",
  server_unavailable: ({ health }) => `my server is ${health ?? "not alive"}`,
  server_unfit: ({ because }) => reasonMessage(because),
  replication_held: ({ because }) => reasonMessage(because),
  replica_delayed: ({ seconds }) => `it is a delayed replica (${seconds} s)`,
  transactions_lost: ({ transactions }) =>
    `my server lost ${transactions}, which it may have acknowledged`,
  committed_missing: ({ self, transactions }) =>
    `this server lacks ${transactions}, which the former primary committed; if no server has ` +
    `them any more, "xenon cluster failover --to ${self} --allow-data-loss" gives them up`,
  acknowledged_only_here: ({ transactions }) =>
    `only this server has ${transactions}, which clients saw committed: keep its data, and see ` +
    "docs/snapshots.md",
  transactions_extra: ({ transactions }) => `it holds ${transactions}, which the leader lacks`,
  transactions_skipped: ({ transactions }) =>
    `it lacks ${transactions}, written under its own server_id`,
  transactions_uncertain: ({ because }) => reasonMessage(because),
  diverged: ({ node, transactions }) =>
    `errant transactions may have changed data on ${node}: ${transactions}`,
  freeze_failed: ({ because }) => `I could not freeze my server: ${reasonMessage(because)}`,
  promotion_failed: ({ because }) => `the promotion failed: ${reasonMessage(because)}`,
  last_promotion_failed: ({ because }) => `its last promotion failed: ${reasonMessage(because)}`,
  leading_vetoed: ({ because }) => `its leader-check-command said no: ${reasonMessage(because)}`,
  fence_failed: ({ because }) => reasonMessage(because),

  quorum_silent: ({ ms }) => `no quorum answered for ${ms} ms`,
  successor_missing: ({ because, wish }) =>
    `${wish === "leave" ? "the agent stops" : "it leads"} and nobody could take over: ${
      reasonMessage(because)
    }`,
  leader_resigned: ({ because }) => `the leader gave up: ${reasonMessage(because)}`,
  later_term: ({ node, term }) => `${node} is in term ${term}`,
  later_leader: ({ node, term }) => `${node} leads term ${term}`,

  not_standing: ({ because }) => `not standing: ${reasonMessage(because)}`,
  not_elected: ({ because }) => `not elected: ${reasonMessage(because)}`,
  vote_refused: ({ node, because }) => `${node}: ${reasonMessage(because)}`,
  votes_conditional: ({ nodes }) =>
    `the votes of ${
      nodes.join(", ")
    } count only together with all others, as a restart may have cost ` +
    "them what they received",
  votes_missing: ({ nodes, needed, voters }) =>
    `no answer from ${nodes.join(" and ")}, and it takes ${needed} of ${voters} votes`,
  member_list_outdated: ({ node, epoch }) => `${node} has the newer member list ${epoch}`,
  paused: ({ node }) =>
    `failovers are paused, and ${node} led last: "xenon cluster resume" lets others take over`,
  rival_asking: ({ node }) => `${node} asks for the same term`,
  rival_standing: ({ node, term }) => `${node} stands in term ${term}`,

  term_passed: ({ term }) => `my term is ${term} already`,
  vote_given: ({ node, term }) => `I voted for ${node ?? "nobody"} in term ${term}`,
  leader_known: ({ node, term }) => `term ${term} has leader ${node}`,
  leader_alive: ({ node, ms }) => `I heard leader ${node} ${ms} ms ago`,
  no_vote: ({ kind }) => `I am ${kind} and have no vote`,
  candidate_list_outdated: ({ epoch }) => `my member list is newer: ${epoch}`,
  candidate_without_vote: ({ kind }) => `the candidate is ${kind}`,
  candidate_outdated: ({ term, candidateTerm }) =>
    `my data is of term ${term}, the candidate's of term ${candidateTerm}`,
  candidate_stray: ({ transactions }) =>
    `the candidate holds ${transactions}, which the cluster went on without`,
  candidate_lacks: ({ transactions }) =>
    `I may have acknowledged ${transactions}, which the candidate lacks`,
  standing: ({ term }) => `I stand myself for term ${term}`,
  leading: ({ term }) => `I lead term ${term}`,

  heartbeat_refused: ({ node, because }) => `${node}: ${reasonMessage(because)}`,
  stranger_refused: ({ node, because }) => `${node}: ${reasonMessage(because)}`,
  other_cluster: ({ cluster, theirs }) =>
    `this node belongs to cluster ${cluster}, not to ${theirs}`,
  not_leading: ({ role }) => `I do not lead, I am ${role}: ask the leader`,
  busy: ({ role }) => `I am busy: ${role}`,
  not_following: ({ node, term }) =>
    `I do not follow ${node}${term === undefined ? "" : ` in term ${term}`}`,
  consent_outdated: ({ term, consentTerm }) =>
    `my term is ${term}, the consent is for ${consentTerm}`,
  cluster_joined: ({ cluster }) => `I belong to cluster ${cluster} already`,
  founding_promised: ({ node, nodes }) =>
    `I promised myself to ${node}, which founds a cluster of ${nodes.join(", ")}`,

  cluster_led: ({ node }) => `${node} leads`,
  election_possible: ({ nodes }) =>
    `${nodes.join(" or ")} can be elected, and nothing would be lost`,
  survivor_unready: ({ node, because, reason }) =>
    reason === "server_unavailable"
      ? `the MySQL of ${node} is down, so nobody knows what it holds`
      : `${node} answers and cannot take part: ${because}`,
  survivors_changed: ({ nodes }) =>
    `${nodes.join(", ")} ${nodes.length === 1 ? "has" : "have"} come or gone meanwhile: look again`,
  survivor_stray: ({ node, transactions }) =>
    `${node} holds ${transactions}, which the cluster went on without`,
  survivor_ahead: ({ node, transactions }) => `${node} holds ${transactions}, which would be lost`,
  left_out: ({ self, node, transactions }) => {
    const said = "the cluster went on without me, as an operator gave its lost majority up";
    if (node === null) return said;
    if (transactions === null) return `${said}; start my MySQL to see what only it has`;
    const add = `xenon cluster add ${self} on ${node}`;
    return transactions === ""
      ? `${said}; to take me back, run ${add}`
      : `${said}; only here are ${transactions}, which clients may have been promised: run xenon mysql ` +
        `rebuildme --from=${node} --force here, which saves them first, then ${add}`;
  },

  leader_lacks: ({ node, transactions }) => `leader ${node} lacks ${transactions}`,
  voted: ({ node }) => `voted for ${node}`,

  handed_over: ({ node }) => `handed over to ${node}`,
  handover_given_up: ({ because }) =>
    `hand-over given up, I go on leading: ${reasonMessage(because)}`,
  takeover_refused: ({ because }) => reasonMessage(because),
  handover_pending: ({ node }) => `a hand-over to ${node} is in progress`,
  handover_vetoed: ({ because }) =>
    `the handover-check-command of the leader said no: ${reasonMessage(because)}`,
  successors_refused: ({ causes }) => [...new Set(causes.map(reasonMessage))].join("; "),
  successor_awaited: ({ because, causes }) => {
    if (typeof because === "object" && because.name === "diverged") {
      return [
        `${reasonMessage(because)}; it stays read-only until another node can take over`,
        ...causes,
      ]
        .map(reasonMessage).join("; ");
    }
    if (causes.length === 0) {
      return `${
        reasonMessage(because)
      }, and no other voter takes any: set [raft] priority above 0 on one of them ` +
        "and restart its agent";
    }
    const setting = typeof because === "object" && because.name === "super_idle"
      ? "super-idle = false"
      : "priority above 0";
    return `${reasonMessage(because)}, and nobody can take over yet: ${
      causes.map(reasonMessage).join("; ")
    }; to write here, ` +
      `set [raft] ${setting} and restart my agent`;
  },
  successor_without_vote: ({ node, kind }) => `${node} is ${kind ?? "no member"}`,
  successor_silent: ({ node, before }) => `${node} does not answer${before ? " any more" : ""}`,
  successor_list_outdated: ({ node }) => `${node} has not stored the present member list yet`,
  successor_unfit: ({ node, because }) => `${node} cannot lead: ${reasonMessage(because)}`,
  successor_login_failed: ({ node }) =>
    `the agent of ${node} could not open its MySQL, as new logins fail there: see its status`,
  successor_out_of_reach: ({ node, transactions }) =>
    `${node} lacks ${transactions}, which my binary log does not have: it must be copied anew from here`,
  successor_errant: ({ node, transactions }) =>
    `${node} has transactions of its own: ${transactions}`,
  successor_emptied: ({ node }) =>
    `a restart emptied a MEMORY table on ${node}: compare it with "xenon errant accept ${node}"`,
  successor_unconnected: ({ node }) => `${node} does not replicate from me`,
  successor_behind: ({ node, unapplied }) =>
    `${node} has ${unapplied} transactions to apply, and nobody could write meanwhile`,
  successor_applying: ({ node, seconds }) =>
    `${node} has been applying one large transaction for ${seconds} s, and nobody could ` +
    "write until it is done: try again then",
  successor_not_in_step: ({ node }) => `${node} has not read all of my log yet`,

  change_pending: ({ node }) => `the change of ${node} is not finished`,
  change_waiting: ({ node, acknowledgements }) => {
    const [one, many] = [
      "voter replicates from here and acknowledges",
      "voters replicate from here and acknowledge",
    ];
    return `the change of ${node} waits until ${counted(acknowledgements, one, many)}`;
  },
  change_failed: ({ node, because }) =>
    `membership change of ${node} waits: ${reasonMessage(because)}`,
  agents_outdated: ({ nodes }) =>
    `an earlier version of xenon still runs on ${nodes.join(", ")}: update all agents first`,
  member_not_idle: ({ kind }) =>
    `it is no idle node but a ${kind}: "xenon cluster remove" takes its vote away`,
  member_already: ({ kind, wanted }) => {
    if (wanted === "learner") return "it is a member already";
    return kind === "idle"
      ? "it is idle already"
      : `it is a ${kind}: remove it first, then add it as idle`;
  },
  voters_missing: ({ acknowledgements, voters, witness }) =>
    `writes need ${counted(acknowledgements, "acknowledgement")} and only ` +
    `${counted(voters, "other voter")} could give one: ` +
    (witness === null ? "add another voter first" : `remove ${witness} first`),
  voters_away: ({ acknowledgements, voters }) =>
    `writes need ${counted(acknowledgements, "acknowledgement")} and only ` +
    `${counted(voters, "other voter gives", "other voters give")} one now: ` +
    "bring the others back first",
  voters_behind: ({ acknowledgements, nodes }) => {
    const [are, they] = nodes.length === 1 ? ["is", "it has"] : ["are", "they have"];
    return `writes need ${counted(acknowledgements, "acknowledgement")}, and ${
      nodes.join(", ")
    } ${are} not in step: wait until ${they} caught up`;
  },
  voters_silent: ({ needed, voters, nodes }) => {
    const [does, them] = nodes.length === 1 ? ["does", "it"] : ["do", "them"];
    return `a new member list must be stored by ${needed} of ${voters} voters, and ` +
      `${nodes.join(", ")} ${does} not answer: bring ${them} back first`;
  },
};
