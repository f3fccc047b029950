/** Parses scenario commands. Each one is an event for the node under test. */
import type { Event, MemberChange } from "../raft/model/event.ts";
import type { Message, PauseNotice } from "../raft/model/message.ts";
import type { Policy } from "../raft/election/priority.ts";
import type { State } from "../raft/model/state.ts";
import type {
  Incarnation,
  MemberKind,
  Membership,
  NodeId,
  Override,
  Position,
  Reduction,
  Source,
} from "../raft/model/types.ts";
import type { ServerView } from "../raft/model/server_view.ts";

const standby = {
  readOnly: true,
  reason: "",
  upstream: {
    cluster: null,
    addresses: [],
    user: "",
    transport: { mode: "DISABLED", caFile: null },
    sealed: "",
  },
} as const;

/** The arguments of one command line: `heartbeat 900 from=b term=2`. */
export interface Words {
  readonly name: string;
  readonly at: number;
  readonly given: ReadonlyMap<string, string>;
}

/** Splits a command line. A word without `=` is a flag. */
export function readWords(line: string): Words {
  const [name = "", ...rest] = line.trim().split(/\s+/);
  const at = rest.find((notice) => /^\d+$/.test(notice));
  const pairs = rest.filter((notice) => notice !== at).map((notice): [string, string] => {
    const [key = "", value = "yes"] = notice.split(/=(.*)/s);
    return [key, value];
  });
  return { name, at: Number(at ?? 0), given: new Map(pairs) };
}

/** `starts=4:b:b1` says that b had b1 when it began term 4. */
function termStarts(words: Words) {
  const [term, origin = "", own = ""] = words.given.get("starts")?.split(":") ?? [];
  if (term === undefined) return {};
  const set = positionOf({ ...words, given: new Map([["own", own]]) }, "own");
  return { starts: [{ term: Number(term), origin, own: set }] };
}

/** The event of a command in `state`. Throws a RangeError for an unknown command. */
export function toEvent(words: Words, state: State): Event {
  const { name, at, given } = words;
  const op = number(words, "op", state.op);
  const position = positionOf(words, "position");
  const incarnation = run(words);
  switch (name) {
    case "tick":
      return { kind: "tick", at };
    case "server":
      return { kind: "server", at, view: view(words, state) };
    case "rebuilding":
      return { kind: name, at, bound: positionOf(words, "bound") };
    case "gone":
      return { kind: "peerGone", at, peer: id(words, "peer") };
    case "stopPlanned":
      return { kind: name, at, peer: id(words, "peer") };
    case "receiverStopped":
      return { kind: name, at, op, position, incarnation };
    case "demoted":
      return { kind: name, at, op, position, incarnation, vipReleased: !given.has("vipRemains") };
    case "promoted":
    case "fenced":
    case "waitCountSet":
    case "readOnlySet":
      return { kind: name, at, op };
    case "opFailed":
      return {
        kind: name,
        at,
        op,
        error: text(words, "because", "it broke").replaceAll("_", " "),
      };
    case "campaign":
    case "disable":
    case "enable":
      return { kind: name, at, request: number(words, "request", 1) };
    case "leave": {
      const serverStays = words.given.has("serverStays");
      return {
        kind: name,
        at,
        request: number(words, "request", 1),
        serverStays,
        restarts: words.given.has("restarts"),
      };
    }
    case "pause": {
      const notice = {
        number: number(words, "number", 1),
        leftMs: number(words, "for", 0),
        reason: "",
      };
      return { kind: name, at, request: number(words, "request", 1), notice };
    }
    case "standby":
      return { kind: "setAccess", at, request: number(words, "request", 1), access: standby };
    case "readOnly":
    case "readWrite": {
      const access = { readOnly: name === "readOnly", reason: "" };
      return { kind: "setAccess", at, request: number(words, "request", 1), access };
    }
    case "add":
    case "remove":
      return {
        kind: "changeMember",
        at,
        request: number(words, "request", 1),
        change: change(words),
      };
    default:
      return received(words, state);
  }
}

/**
 * `a,b,c:witness` becomes a member list of epoch 1 (or `epoch=`). `former=b,c` lists evicted nodes.
 * `reinstalled=a` lists that node with the identity of an earlier state file.
 */
export function members(words: Words): Membership {
  const list = text(words, "members", "a,b,c").split(",").map((entry) => {
    const [name = "", kind = "voter"] = entry.split(":");
    const member = `${words.given.get("reinstalled") === name ? "earlier" : "member"}-${name}`;
    return { id: name as NodeId, member, kind: kind as MemberKind };
  });
  const told = {
    cluster: "cluster",
    ...(words.given.has("listTerm") ? { term: number(words, "listTerm", 0) } : {}),
    epoch: number(words, "epoch", 1),
    members: list,
    ...(words.given.has("adopted") ? { adoptedPrimary: id(words, "adopted") } : {}),
    ...words.given.has("alone") && { reduced: aloneRecord(words) },
    ...(words.given.has("former") ? { override: givenUp(words) } : {}),
  };
  if (!words.given.has("unsettled")) return told;
  const newVoter = text(words, "newVoter", "");
  return { ...told, unsettled: true, ...(newVoter === "" ? {} : { newVoter: newVoter as NodeId }) };
}

/** `alone=a`: that leader of the list's term has lowered its wait count to 0. */
function aloneRecord(words: Words): Reduction {
  const servers = ["a", "b"] as NodeId[];
  return {
    leader: id(words, "alone"),
    term: number(words, "listTerm", 0),
    k: 0,
    servers,
    since: 0,
  };
}

function givenUp(words: Words): Override {
  const former = text(words, "former", "").split(",").map((id) => ({ id: id as NodeId, since: 0 }));
  const term = number(words, "givenUpIn", number(words, "listTerm", 0));
  return { term, former, shut: number(words, "shut", 0) };
}

export function sourceOf(id: string): Source {
  return { id: id as NodeId, host: id, port: 3306 };
}

export function positionOf(words: Words, key: string): Position {
  return text(words, key, "") as Position;
}

function optionalSet(words: Words, key: string): Record<string, Position> {
  return words.given.has(key) ? { [key]: positionOf(words, key) } : {};
}

export function number(words: Words, key: string, fallback: number): number {
  return Number(words.given.get(key) ?? fallback);
}

export function text(words: Words, key: string, fallback: string): string {
  return words.given.get(key) ?? fallback;
}

function id(words: Words, key: string): NodeId {
  return text(words, key, "b") as NodeId;
}

function change(words: Words): MemberChange {
  const node = id(words, "id");
  if (words.name === "remove") {
    return {
      kind: "remove",
      id: node,
      onlyIdle: words.given.has("onlyIdle"),
      replaced: words.given.has("replaced"),
    };
  }
  const member = text(words, "member", `member-${node}`);
  return { kind: "add", id: node, member, idle: words.given.has("idle") };
}

function run(words: Words): Incarnation {
  return { boot: text(words, "boot", "1"), process: text(words, "run", "1") };
}

/** Fields omitted from a `server` command keep their last values. */
function view(words: Words, state: State): ServerView {
  const from = words.given.get("receiving");
  const forgets = words.given.has("forgets") ? "relay_log_recovery is ON" : null;
  return {
    health: text(words, "health", "alive") as ServerView["health"],
    incarnation: run(words),
    position: words.given.has("position") ? positionOf(words, "position") : state.server.position,
    ...words.given.has("busy") && { busy: true },
    ...words.given.has("owned") && { owned: positionOf(words, "owned") },
    errant: words.given.has("errant"),
    origin: text(words, "origin", "a"),
    purged: positionOf(words, "purged"),
    superWritable: words.given.has("open"),
    writable: words.given.has("open") && !words.given.has("readOnly"),
    ineligible: words.given.has("delayed")
      ? { name: "replica_delayed", seconds: 3600 }
      : words.given.get("ineligible")?.replaceAll("_", " ") ?? null,
    unmanagedAcknowledger: words.given.has("unmanaged"),
    ...words.given.has("waitsFor") && { waitsFor: number(words, "waitsFor", 0) },
    ...words.given.has("clients") && { semiSyncClients: number(words, "clients", 0) },
    ...words.given.has("binlogClosed") && { binlogClosed: true },
    ...words.given.has("unacknowledged") &&
      { unacknowledged: { set: positionOf(words, "unacknowledged"), continues: true } },
    ...words.given.has("acknowledged") ? { acknowledged: positionOf(words, "acknowledged") } : {},
    receivingFrom: from === undefined ? null : `${from}:3306`,
    logEnd: words.given.get("logEnd") ?? null,
    logEndAt: number(words, "logEndAt", -Infinity),
    caughtUp: words.given.has("caughtUp"),
    unapplied: number(words, "unapplied", 0),
    applying: null,
    suspect: words.given.has("suspect"),
    ...reachWords(words),
    healthWarning: words.given.get("healthWarning") ?? null,
    received: positionOf(words, "received"),
    relayLog: relayLog(words),
    relayLogLost: words.given.has("unreadable") ? "its relay log cannot be read" : null,
    relayLogDiscarded: forgets,
    processRestartForgets: null,
    hostRestartForgets: words.given.has("loose") ? "sync_relay_log is not 1" : null,
  };
}

/** `relay=name/3`: the file being applied. */
function relayLog(words: Words): ServerView["relayLog"] {
  const [name = "", file = "1"] = text(words, "relay", "").split("/");
  return name === "" ? null : { name, file: Number(file) };
}

function received(words: Words, state: State): Event {
  const from = id(words, "from");
  const message = toMessage(words, state);
  const isAnswer = /(Reply|verdict)$/.test(message.kind);
  return {
    kind: "received",
    at: words.at,
    request: isAnswer ? null : number(words, "request", 1),
    envelope: {
      cluster: text(words, "cluster", "cluster"),
      from,
      member: text(words, "member", `member-${from}`),
      to: "a" as NodeId,
      message,
    },
  };
}

function toMessage(words: Words, state: State): Message {
  const term = number(words, "term", state.durable.term);
  const position = positionOf(words, "position");
  const refused = words.given.get("refused")?.replaceAll("_", " ") ?? null;
  const from = text(words, "from", "b");
  if (words.name.startsWith("bootstrap")) return bootstrapStep(words);
  const membership = words.given.has("members") ? members(words) : state.durable.membership;
  const source = sourceOf(from);
  const errant = words.given.has("errant");
  const unapplied = number(words, "unapplied", 0);
  // The candidate has checked its data against the leader of its marker.
  const checked = [{ term, id: source.id, origin: from }];
  if (membership === null) throw new RangeError("Cannot speak without a member list");
  switch (words.name) {
    case "heartbeat": {
      const base = { position: positionOf(words, "base"), origin: text(words, "origin", from) };
      const writable = words.given.has("writable");
      const loaded = positionOf(words, "loaded");
      const first = words.given.get("first");
      const said = {
        ...{ term, membership, source, sentAt: words.at, base, loaded, writable },
        ...words.given.has("interim") ? { interim: true } : {},
        ...optionalSet(words, "record"),
        ...termStarts(words),
        ...words.given.has("spare") ? { forHeld: { spare: true, purged: loaded } } : {},
        ...first === undefined ? {} : { first: first.split(",") as NodeId[] },
      };
      return { kind: "heartbeat", ...said, logEnd: null, transfer: null, ...pauseNotice(words) };
    }
    case "preVote": {
      const said = { term, membership, position, unapplied, origin: from, checked };
      return { kind: "preVote", ...said, ...pauseNotice(words) };
    }
    case "vote": {
      const transferGranted = words.given.has("transferGranted");
      return {
        kind: "vote",
        term,
        transferGranted,
        membership,
        position,
        errant,
        lastLeader: null,
        checked,
        source,
      };
    }
    case "resign":
      return { kind: "resign", term, ...words.given.has("reverted") && { reverted: true } };
    case "transferGrant":
      return grant(words, { term, position });
    case "takeover":
      return { kind: "takeover", term };
    case "inventory":
      return { kind: "inventory", ...words.given.has("alone") && { invitation: membership } };
    case "override": {
      const before = { term: number(words, "beforeTerm", 0), epoch: membership.epoch - 1 };
      return { kind: "override", membership, before };
    }
    default:
      return toAnswer(words, { term, position, refused, source, state });
  }
}

/** `pause=2/5000`: pause number 2, with 5000 ms left. */
function pauseNotice(words: Words): { readonly pause?: PauseNotice } {
  const [number, leftMs] = text(words, "pause", "").split("/").map(Number);
  return number && leftMs !== undefined ? { pause: { number, leftMs, reason: "" } } : {};
}

function reductionWords(words: Words) {
  return {
    minAcknowledgements: number(words, "minAcknowledgements", 1),
    ...words.given.has("reduced") && { reduced: true } as const,
    ...words.given.has("sourceUnreachable") && { sourceUnreachable: true },
    ...words.given.has("serverDown") && { serverDown: true },
  };
}

function reachWords({ given }: Words): Pick<Policy, "reachable" | "unrouted"> {
  return {
    ...given.has("unreachable") && { reachable: false },
    ...given.has("unrouted") && { unrouted: true },
  };
}

function policyWord(words: Words): Policy {
  return {
    ...words.given.has("suspect") && { suspect: true },
    ...reachWords(words),
    ...words.given.has("priority") ? { priority: number(words, "priority", 0) } : {},
    ...words.given.has("zone") ? { zone: text(words, "zone", "") } : {},
  };
}

/** A bootstrap step: `bootstrap=u1 members=a,b,c`. */
function bootstrapStep(words: Words): Message {
  const cluster = text(words, "bootstrap", "u1");
  const list = { ...members(words), cluster };
  switch (words.name) {
    case "bootstrapReserve":
      return {
        kind: words.name,
        bootstrap: {
          cluster,
          coordinator: id(words, "from"),
          members: list.members.map(({ id }) => id),
        },
      };
    case "bootstrapCancel":
      return { kind: words.name, cluster };
    case "bootstrapStore":
      return { kind: words.name, membership: list, begun: words.given.has("begun") };
    case "bootstrapStart":
      return { kind: words.name, cluster, first: text(words, "first", "a") as NodeId };
    default:
      throw new RangeError(`Cannot read the command ${JSON.stringify(words.name)}`);
  }
}

/** With the flag "vote", the grant includes the old leader's vote for the next term. */
function grant(
  words: Words,
  told: { readonly term: number; readonly position: Position },
): Message {
  const { term, position } = told;
  const vote = {
    kind: "voteReply",
    term: term + 1,
    granted: "yes",
    refused: null,
    termOfVoter: term + 1,
    position,
    membership: null,
    leaderSilentMs: 0,
  } as const;
  const until = positionOf(words, "until");
  const given = words.given.has("vote");
  return { kind: "transferGrant", term, until, vote: given ? vote : null, vipReleased: given };
}

/** The list in a voter's reply, if the scenario names one. */
function listOf(words: Words): Membership | null {
  return words.given.has("members") ? members(words) : null;
}

/** The term from which the leader has resigned, with its GTID set at that time. */
function resignedWords(words: Words) {
  if (!words.given.has("resigned")) return {};
  return {
    resigned: { term: number(words, "resigned", 0), executed: positionOf(words, "executed") },
  };
}

function recordOf(words: Words) {
  const sets = ["committed", "heard", "evidence"].map((key) => optionalSet(words, key));
  const refusedName = words.given.get("refusedName");
  return {
    membership: listOf(words),
    ...Object.assign({}, ...sets),
    ...refusedName && { refusedName },
  };
}

function toAnswer(
  words: Words,
  told: {
    readonly term: number;
    readonly position: Position;
    readonly refused: string | null;
    readonly source: Source;
    readonly state: State;
  },
): Message {
  const { term, position, refused, source, state } = told;
  const ineligibleName = words.given.get("ineligibleName");
  const reason = words.given.get("ineligible")?.replaceAll("_", " ") ?? ineligibleName ?? null;
  const ineligible = {
    ineligible: reason,
    ...ineligibleName === undefined ? {} : { ineligibleName },
  };
  const ownTerm = words.name === "preVoteReply" ? term - 1 : term;
  const termOfVoter = number(words, "termOfVoter", ownTerm);
  const from = words.given.get("receiving");
  const receivingFrom = from === undefined ? null : `${from}:3306`;
  const unapplied = number(words, "unapplied", 0);
  const healthWarning = words.given.get("healthWarning") ?? null;
  const unappliedMs = number(words, "unappliedMs", 0);
  const ranking = { healthWarning, ...ineligible, ...policyWord(words) };
  switch (words.name) {
    case "preVoteReply":
      return { kind: "preVoteReply", term, refused, termOfVoter, ...recordOf(words) };
    case "voteReply": {
      const consent = words.given.has("conditional") ? "conditional" : "yes";
      const granted = refused === null ? consent : "no";
      const canTakeOver = words.given.has("canTakeOver");
      const leaderSilentMs = words.given.has("silence") ? number(words, "silence", 0) : null;
      const told = { term, granted, refused, termOfVoter, position, leaderSilentMs } as const;
      return { kind: "voteReply", ...told, membership: listOf(words), canTakeOver };
    }
    case "heartbeatReply": {
      const epoch = number(words, "epoch", state.durable.membership?.epoch ?? 0);
      const listTerm = number(words, "listTerm", state.durable.membership?.term ?? 0);
      const sentAt = number(words, "sentAt", words.at);
      const errant = words.given.has("errant");
      const stored = { listTerm, epoch };
      const told = { term, sentAt, ...stored, refused, position, errant, receivingFrom, source };
      const acknowledges = !words.given.has("silent");
      const caughtUp = words.given.has("caughtUp");
      const applying = { unapplied, unappliedMs, applyingMs: number(words, "applyingMs", 0) };
      const purged = positionOf(words, "purged");
      const more = { caughtUp, acknowledges, purged, ...ranking };
      return {
        kind: "heartbeatReply",
        ...told,
        ...applying,
        ...more,
        ...reductionWords(words),
        ...optionalSet(words, "heard"),
        ...resignedWords(words),
      };
    }
    case "resignReply":
      return { kind: "resignReply", term, position, unapplied, unappliedMs, ...ranking };
    case "verdict": {
      const { member, membership } = state.durable;
      const refusedName = words.given.get("refusedName");
      const why = { refused, ...refusedName && { refusedName } };
      return { kind: "verdict", ...why, position, member, membership, bootstrap: null };
    }
    default:
      throw new RangeError(`Cannot read the command ${JSON.stringify(words.name)}`);
  }
}
