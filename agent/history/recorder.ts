/**
 * Watches the protocol's state and writes down each change of leadership in which this node has a part: what
 * made it stand and how it opened, or why it stopped to lead and how long writes were away.
 */
import { chain, type Reason } from "../../raft/reason.ts";
import { reasonMessage } from "../../raft/reason_messages.ts";
import type { Candidate, Leader, State } from "../../raft/state.ts";
import type { Config, Millis, Position } from "../../raft/types.ts";
import {
  type CampaignCause,
  type HistoryStep,
  type Lost,
  type Part,
  truncateMessage,
  truncateReasons,
  truncateSet,
  truncateSteps,
  type Won,
} from "./part.ts";

export interface RecorderOptions {
  readonly config: Pick<Config, "id" | "positions">;
  /** The wall clock as ISO 8601, for people. */
  readonly date: () => string;
  /** What is known of earlier changes. */
  readonly known: () => readonly Part[];
  /** Takes a part, or another telling of it. */
  readonly told: (part: Part) => void;
}

/** An election from the first step of this node on. */
interface Standing {
  readonly at: Millis;
  readonly date: string;
  readonly stood: CampaignCause;
  readonly steps: HistoryStep[];
}

/** One for each agent. */
export class Recorder {
  readonly #options: RecorderOptions;
  #former: State | null = null;
  #standing: Standing | null = null;
  #won: Won | null = null;
  #lost: (Lost & { readonly since: Millis }) | null = null;
  /** When a planned hand-over closed the server. */
  #closingAt: { readonly at: Millis; readonly date: string } | null = null;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  /** After every event of the protocol. */
  changed(state: State, at: Millis): void {
    const former = this.#former;
    this.#former = state;
    if (former === null || former === state) return;
    if (state.role === "candidate") this.#stands(former, state, at);
    if (state.role === "leader") this.#leads(former, state, at);
    else if (former.role === "leader") this.#ends(former, { state, at });
    if (state.role === "follower" && state.leader !== null) {
      this.#standing = null;
      if (state.leader.opened) this.#relieved(state.leader.term, at);
    }
  }

  /** What a promotion does, as it happens. */
  promotes(sentence: string, at: Millis): void {
    this.#step("promoting", sentence, at);
  }

  /** The server gave up what nobody had acknowledged. */
  tookBack(before: Position, held: Position): void {
    const lost = this.#lost ?? this.#lostBefore();
    if (lost === null) return;
    const givenUp = truncateSet(this.#options.config.positions.subtract(before, held)) ?? "";
    this.#tellLost({ ...lost, givenUp });
  }

  /** What this node lost before its agent was started; where it could not tell then, it is told now. */
  #lostBefore(): (Lost & { readonly since: Millis }) | null {
    const { durable } = this.#former ?? {};
    const { lastLeader = null, membership = null } = durable ?? {};
    const { config: { id: node }, known, date } = this.#options;
    if (lastLeader?.id !== node || membership === null) return null;
    const { cluster } = membership;
    const { term } = lastLeader;
    const told = known().find((part) =>
      part.kind === "lost" && part.node === node && part.term === term && part.cluster === cluster
    );
    if (told?.kind === "lost") return { ...told, since: NaN };
    const why = { name: "agent_started", witness: false } as const;
    return {
      kind: "lost",
      cluster,
      term,
      node,
      at: date(),
      revision: 0,
      reasons: [why],
      sentence: reasonMessage(why),
      opened: true,
      awayMs: null,
      givenUp: "",
      wish: null,
      since: NaN,
    };
  }

  #stands(former: State, state: Candidate, at: Millis): void {
    if (former.role !== "candidate") {
      // Of rounds that were lost before only the cause of the first one is worth telling.
      const stood = this.#standing?.stood ?? stoodFor(former, state);
      this.#standing = { at, date: this.#options.date(), stood, steps: [] };
    }
    if (former.role === "candidate" && former.phase === state.phase) return;
    this.#step(state.phase, phases[state.phase], at);
  }

  #leads(former: State, state: Leader, at: Millis): void {
    // An agent that was started in a pause leads on: nothing has changed.
    if (former.role === "fencing" && former.lookBy !== null) return;
    if (former.role !== "leader") this.#elected(former, state, at);
    if (state.handover?.stage === "closing") {
      this.#closingAt ??= { at, date: this.#options.date() };
    } else {
      this.#closingAt = null;
    }
    const opened = state.stage === "leading" &&
      (former.role !== "leader" || former.stage === "promoting");
    if (!opened || this.#won === null || this.#standing === null) return;
    this.#step("open", "takes writes", at);
    this.#tellWon({ ...this.#won, openMs: Math.round(at - this.#standing.at) });
    this.#relieved(state.durable.term, at);
    this.#standing = null;
  }

  #elected(former: State, state: Leader, at: Millis): void {
    const { durable: { membership, term }, votes } = state;
    this.#standing ??= { at, date: this.#options.date(), stood: "founding", steps: [] };
    const granted = Object.entries(votes).filter(([, vote]) => vote.granted !== "no");
    const voters = [this.#options.config.id, ...granted.map(([id]) => id)];
    this.#step("elected", `elected by ${voters.join(", ")}`, at);
    const cluster = membership?.cluster ?? "";
    const before = former.durable.lastLeader ?? this.#lastLeader(cluster);
    const { leaderHeardAt } = former;
    const forced = (membership?.override?.term ?? 0) > (before?.term ?? 0);
    this.#tellWon({
      kind: "won",
      cluster,
      term,
      node: this.#options.config.id,
      at: this.#standing.date,
      revision: 0,
      before,
      stood: before === null ? "founding" : this.#standing.stood,
      ...forced ? { forced } : {},
      silentMs: leaderHeardAt === null ? null : Math.round(at - leaderHeardAt),
      votes: granted.map(([node, vote]) => {
        return { node, granted: vote.granted, held: truncateSet(vote.held) };
      }),
      steps: [],
      openMs: null,
    });
  }

  /** A node that handed over knows no leader before the next one is heard. */
  #lastLeader(cluster: string): Won["before"] {
    const [last] = this.#options.known().filter((part) => part.cluster === cluster)
      .sort((left, right) => right.term - left.term);
    return last === undefined ? null : { id: last.node, term: last.term };
  }

  #ends(former: Leader, { state, at }: { readonly state: State; readonly at: Millis }): void {
    const { durable: { membership, term } } = former;
    const why: Reason = (state.role === "fencing" ? state.because : state.why) ??
      { name: "server_closing" };
    const begun = this.#closingAt ?? { at, date: this.#options.date() };
    this.#closingAt = null;
    this.#standing = null;
    this.#tellLost({
      kind: "lost",
      cluster: membership?.cluster ?? "",
      term,
      node: this.#options.config.id,
      at: begun.date,
      revision: 0,
      reasons: truncateReasons(chain(why)),
      sentence: truncateMessage(reasonMessage(why)),
      opened: former.stage === "leading",
      awayMs: null,
      givenUp: "",
      wish: former.wish?.kind ?? null,
      since: begun.at,
    });
  }

  /** Somebody takes writes again. */
  #relieved(term: number, at: Millis): void {
    const lost = this.#lost;
    // What was lost before the agent started has no time by this clock.
    if (lost === null || lost.awayMs !== null || Number.isNaN(lost.since)) return;
    if (term <= lost.term) return;
    this.#tellLost({ ...lost, awayMs: Math.round(at - lost.since) });
  }

  #step(name: string, sentence: string, at: Millis): void {
    const standing = this.#standing;
    if (standing === null) return;
    standing.steps.push({
      name,
      sentence: truncateMessage(sentence),
      ms: Math.round(at - standing.at),
    });
  }

  #tellWon(won: Won): void {
    const steps = truncateSteps([...this.#standing?.steps ?? []]);
    this.#won = { ...won, steps, revision: won.revision + 1 };
    this.#options.told(this.#won);
  }

  #tellLost(lost: Lost & { readonly since: Millis }): void {
    this.#lost = { ...lost, revision: lost.revision + 1 };
    const { since: _since, ...part } = this.#lost;
    this.#options.told(part);
  }
}

const phases = {
  asking: "asks who would vote for it",
  freezing: "stops its receiver",
  voting: "votes for itself and asks the others",
} as const;

function stoodFor(former: State, state: Candidate): CampaignCause {
  if (state.consented) return "named";
  if (state.wish?.kind === "stand") return "asked";
  const { lastLeader } = former.durable;
  const goneAt = lastLeader === null ? undefined : former.gone[lastLeader.id];
  const isGone = goneAt !== undefined && goneAt > (former.leaderHeardAt ?? -Infinity);
  return isGone ? "agent_gone" : "silence";
}
