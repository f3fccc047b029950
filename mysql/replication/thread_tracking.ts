/**
 * Tells a replication thread that an operator stopped from one that the agent, an error or a server restart
 * stopped. MySQL does not record who stopped a thread, so every START and STOP of the agent is tracked here: a
 * thread that was running, and is stopped without an error in the same server run, was stopped by an operator.
 * Pure.
 */
import { type ReplicationFacts, type ServerFacts, workerKilled } from "../facts/facts.ts";

export const threadNames = ["receiver", "applier"] as const;
export type ThreadName = typeof threadNames[number];
type Threads = readonly ThreadName[];

/** The agent may start a "stopped" thread. "operator" lasts until a START without UNTIL, or `mysql release`. */
export type ThreadState = "running" | "stopped" | "operator";

/** What survives a restart of the agent. */
export interface ThreadRecord {
  /** UUID of the server. A rebuilt server inherits only the delay. */
  readonly server: string;
  /** Start time of the server run in which the threads were last seen. */
  readonly startedAt: number;
  readonly receiver: ThreadState;
  readonly applier: ThreadState;
  /** SOURCE_DELAY, which RESET REPLICA and a rebuild remove from the server. */
  readonly delaySeconds: number;
  /** A copy of `Tracking.stopping`, because a slow STOP can outlast the agent. */
  readonly stopping?: Threads;
}

/** How many KILL and STOP REPLICA statements the server has run. */
export interface Counters {
  readonly kills: number;
  readonly stops: number;
}

/** A request to read the counters. With a `baseline`, it looks for the cause of a stop. */
export interface Reading {
  readonly context: string;
  readonly mark: number;
  readonly baseline?: Counters;
}

export interface Tracking {
  readonly record: ThreadRecord | null;
  /** Counts the changes of the threads. A poll notes it when it begins. */
  readonly mark: number;
  /** A poll with an earlier mark proves nothing about the thread. */
  readonly changedAt: Readonly<Record<ThreadName, number>>;
  /** One entry for each running START or STOP of the agent. */
  readonly active: Threads;
  /** The agent sent a STOP whose end it has not seen. */
  readonly stopping: Threads;
  /** The polls since then. */
  readonly stoppingPolls: number;
  readonly last: ReplicationFacts | null;
  /** Start time of the server run that is shutting down. */
  readonly endingRun: number | null;
  /** The counters from while the receiver ran, and the polls since then. */
  readonly baseline: Counters & { readonly context: string; readonly polls: number } | null;
  readonly reading: Reading | null;
}

interface Poll {
  readonly facts: ServerFacts;
  readonly mark: number;
  readonly isMember: boolean;
}

export type Observation =
  /** Precedes each "poll", so that the cause of a stop can be read in between. */
  | { readonly kind: "receiver"; readonly facts: ServerFacts }
  | { readonly kind: "counters"; readonly reading: Reading; readonly counters: Counters | null }
  | { readonly kind: "poll" } & Poll
  /** The agent sends a statement. */
  | { readonly kind: "start" | "stop"; readonly threads: Threads }
  /** It has ended. A STOP that timed out may still take effect; one that the server refused will not. */
  | { readonly kind: "started" | "stopped" | "refused" | "unknown"; readonly threads: Threads }
  | { readonly kind: "applierKilled" | "shutdown" | "shutdownFailed" | "exited" };

/** A receiver retries after a failed connection without limit, so this error never ends it. */
const cannotConnect = 2003;
/** The counters are also read after each change of the threads. */
const pollsPerReading = 10;

/** A STOP waits for a receiver that connects, but not this long. An applier may take hours. */
const stoppingPollsMax = 300;

export function newTracking(record: ThreadRecord | null): Tracking {
  const agent = { active: [], stopping: record?.stopping ?? [], stoppingPolls: 0, endingRun: null };
  const polls = { mark: 0, changedAt: { receiver: 0, applier: 0 }, last: null };
  return { record, ...agent, ...polls, baseline: null, reading: null };
}

export function trackThreads(state: Tracking, seen: Observation): Tracking {
  const next = advance(state, seen);
  // The end of a STOP is stored at the next poll, so that a vote does not wait for that write.
  if (next.record === null || seen.kind === "stopped") return next;
  const stopping = threadNames.filter((name) => next.stopping.includes(name));
  return { ...next, stopping, record: { ...next.record, stopping } };
}

function advance(state: Tracking, seen: Observation): Tracking {
  switch (seen.kind) {
    case "receiver":
      return requestCounters(state, seen.facts);
    case "counters":
      return seen.reading === state.reading ? counted(state, seen.reading, seen.counters) : state;
    case "poll":
      return { ...polled(state, seen), last: seen.facts.replication };
    case "start":
      return sending(state, seen.threads);
    case "stop":
      return stopping(sending(state, seen.threads), seen.threads);
    case "started":
      return set(settled(ended(state, seen.threads), seen.threads), seen.threads, "running");
    case "stopped":
    case "refused":
      return settled(ended(state, seen.threads), seen.threads);
    case "unknown":
      return ended(state, seen.threads);
    case "applierKilled":
      return set({ ...state, stopping: [...state.stopping, "applier"] }, ["applier"], "stopped");
    // A shutdown ends the threads before the sessions, so a last poll may look like a STOP REPLICA.
    case "shutdown":
      return { ...state, endingRun: state.record?.startedAt ?? null };
    case "shutdownFailed":
      return { ...state, endingRun: null };
    // A start time has whole seconds, so it may not tell the next run from this one.
    case "exited": {
      const running = threadNames.filter((name) => state.record?.[name] === "running");
      return set({ ...changed(state, threadNames), endingRun: null }, running, "stopped");
    }
  }
}

/** Whether the agent must leave the thread stopped, after this poll. */
export function isHeld(state: Tracking, facts: ServerFacts, name: ThreadName): boolean {
  const known = state.record?.[name];
  return known === "operator" ||
    isUndecided(state, facts) && known === "running" && facts.replication?.[name] === "stopped";
}

/** The cause of a stop is still being read, or a START could hang a server that is shutting down. */
function isUndecided({ endingRun, reading }: Tracking, { startedAt }: ServerFacts): boolean {
  return endingRun === startedAt || reading?.baseline !== undefined;
}

function set(state: Tracking, threads: Threads, to: ThreadState): Tracking {
  return { ...state, record: state.record && { ...state.record, ...each(threads, () => to) } };
}

function each<T>(threads: Threads, value: (name: ThreadName) => T): { [name in ThreadName]?: T } {
  return Object.fromEntries(threads.map((name) => [name, value(name)]));
}

function changed(state: Tracking, threads: Threads): Tracking {
  const mark = state.mark + Math.sign(threads.length);
  return { ...state, mark, changedAt: { ...state.changedAt, ...each(threads, () => mark) } };
}

function sending(state: Tracking, threads: Threads): Tracking {
  return { ...changed(state, threads), active: [...state.active, ...threads] };
}

function ended(state: Tracking, threads: Threads): Tracking {
  const active = threads.reduce((all, name) => all.toSpliced(all.indexOf(name), 1), state.active);
  return { ...changed(state, threads), active };
}

function settled(state: Tracking, threads: Threads): Tracking {
  return { ...state, stopping: state.stopping.filter((name) => !threads.includes(name)) };
}

function stopping(state: Tracking, threads: Threads): Tracking {
  // The agent stops a held receiver only if an operator has started it since the last poll.
  const running = threads.filter((name) =>
    state.record?.[name] !== "operator" || !threads.includes("applier")
  );
  const stopping = [...state.stopping, ...threads];
  return set({ ...state, stopping, stoppingPolls: 0 }, running, "stopped");
}

function polled(state: Tracking, { facts, mark, isMember }: Poll): Tracking {
  const known = threadNames.filter((name) =>
    state.changedAt[name] <= mark && !state.active.includes(name)
  );
  const sameRun = state.record?.server === facts.serverUuid &&
    state.record.startedAt === (facts.startedAt ?? 0);
  const overlaps = known.length < threadNames.length;
  if (isUndecided(state, facts) || overlaps && !sameRun) return state;
  const before = sameRun && known.includes("receiver") && startFailed(state, facts)
    ? set(state, ["receiver"], "stopped").record
    : state.record;
  const next = nextRecord(before, facts, isMember);
  const isPending = (name: ThreadName) =>
    state.stopping.includes(name) && before?.[name] !== "operator" &&
    (name === "applier" || state.stoppingPolls < stoppingPollsMax);
  const record = {
    ...overlaps ? before ?? next : next,
    ...each(known, (name) => isPending(name) ? "stopped" : next[name]),
  };
  // A poll on another connection may have read the older state.
  const noticed = known.filter((name) =>
    before?.[name] === "stopped" && record[name] === "running"
  );
  const ended = known.filter((name) => !sameRun || next[name] !== "running" || !isPending(name));
  return {
    ...settled(changed(state, noticed), ended),
    record,
    stoppingPolls: state.stoppingPolls + 1,
  };
}

/** A START may fail before a poll sees the receiver run. Its only trace is then a new error. */
function startFailed({ record, last }: Tracking, { replication }: ServerFacts): boolean {
  return record?.receiver === "operator" && last?.receiver === "stopped" &&
    last.receiverErrorNumber === 0 && replication?.receiver === "stopped" &&
    hasFailed(replication, "receiver");
}

/** The record after a poll that overlapped no START or STOP of the agent. */
function nextRecord(
  before: ThreadRecord | null,
  facts: ServerFacts,
  isMember: boolean,
): ThreadRecord {
  const { replication, serverUuid: server, startedAt = 0 } = facts;
  const idle = { server, startedAt, receiver: "stopped", applier: "stopped" } as const;
  // A primary or a non-member without a source is not a replica.
  if (replication === null && (!isMember || !facts.readOnly)) return { ...idle, delaySeconds: 0 };
  const known = before?.server === server ? before : null;
  const rebuilt = before !== null && known === null && isMember;
  // The channel of a rebuilt server is its donor's until it is reset.
  if (rebuilt && replication !== null && replication.receiver === "stopped") {
    return { ...before, receiver: "stopped", applier: "stopped" };
  }
  const sameRun = known?.startedAt === startedAt;
  const stateOf = (name: ThreadName): ThreadState => {
    // A server restart clears an UNTIL condition, but the applier must still not run past it.
    if (name === "applier" && replication?.until !== undefined) return "operator";
    if (replication !== null && replication[name] !== "stopped") return "running";
    if (known?.[name] === "operator") return "operator";
    if (replication !== null && hasFailed(replication, name)) return "stopped";
    if (sameRun) return known?.[name] === "running" ? "operator" : "stopped";
    // A server start leaves both threads in the same state, and the agent polls before it starts one.
    const alone = name === "applier" && replication !== null && replication.receiver !== "stopped";
    return alone ? "operator" : "stopped";
  };
  const delaySeconds = replication?.delaySeconds ?? before?.delaySeconds ?? 0;
  return { ...idle, receiver: stateOf("receiver"), applier: stateOf("applier"), delaySeconds };
}

/** An adoption found these threads stopped, and they stay stopped. */
export function withStoppedHeld(record: ThreadRecord | null): ThreadRecord | null {
  const held = (state: ThreadState) => state === "stopped" ? "operator" : state;
  return record && { ...record, receiver: held(record.receiver), applier: held(record.applier) };
}

function hasFailed(replication: ReplicationFacts, name: ThreadName): boolean {
  const error = errorOf(replication, name);
  return error !== 0 && error !== (name === "receiver" ? cannotConnect : workerKilled);
}

export function errorOf(replication: ReplicationFacts, name: ThreadName): number {
  return name === "receiver" ? replication.receiverErrorNumber : replication.applierErrorNumber;
}

/**
 * Tells a receiver that KILL ended, as tools like pt-kill do, from one that STOP REPLICA stopped.
 * The replica status is the same, so the server's statement counters decide.
 */
function requestCounters(state: Tracking, { replication, startedAt }: ServerFacts): Tracking {
  const { record, baseline, reading, mark } = state;
  if (record?.receiver !== "running" || replication === null || reading?.baseline) return state;
  const context = `${startedAt} ${mark} ${replication.applier}`;
  const current = baseline?.context === context ? baseline : null;
  if (replication.receiver === "stopped") {
    // A reading that is still pending may include the STOP.
    return { ...state, baseline: null, reading: current && { context, mark, baseline: current } };
  }
  const next = current && { ...current, polls: current.polls + 1 };
  const isDue = next === null || next.polls >= pollsPerReading;
  return { ...state, baseline: next, reading: reading ?? (isDue ? { context, mark } : null) };
}

/** In doubt it was a STOP. */
function counted(state: Tracking, reading: Reading, counters: Counters | null): Tracking {
  const next = { ...state, reading: null };
  const { baseline, context } = reading;
  if (counters === null) return next;
  if (baseline === undefined) return { ...next, baseline: { ...counters, context, polls: 0 } };
  const killed = counters.stops === baseline.stops && counters.kills > baseline.kills;
  const isCurrent = reading.mark === state.mark && state.record?.receiver === "running";
  return killed && isCurrent ? set(next, ["receiver"], "stopped") : next;
}
