/**
 * Checks that the primary's commits wait for acknowledgements. Correct settings do not prove that:
 * they can be changed between two polls, and the plugin stops waiting after an internal error. Some
 * versions also stop once the number of the binary log has seven digits.
 */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { formatLine, parse, subtract, union } from "../../../../mysql/gtid.ts";
import { truncate } from "../../../../lib/text.ts";
import { waitCount } from "../../../../raft/model/quorum.ts";
import { isLeading } from "../../../../raft/model/state.ts";
import { EMPTY_POSITION, type Position } from "../../../../raft/model/types.ts";
import { gtidPositions, position } from "../../../schemas/positions.ts";
import type { Context } from "../../context.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";
import { failedCheck } from "../../../diagnosis/registry/finding.ts";

/** The reconciler restores changed settings in far less time and fewer polls. */
const correctionMs = 1_000;
const correctionPolls = 4;
/** A series of polls ends after this long without another commit. So does the node's ineligibility. */
const seriesGapMs = 30_000;

export interface CommitMemory {
  /** The last two polls, newest first. */
  readonly polls: readonly ServerFacts[];
  /** What has completed without acknowledgements since the last acknowledged commit. */
  readonly set: Position;
  /** The polls that found such commits. */
  readonly series: { readonly since: number; readonly last: number; readonly polls: number } | null;
}

export const noCommits: CommitMemory = { polls: [], set: EMPTY_POSITION, series: null };

/** Evaluates a poll of a primary whose commits need `k` acknowledgements. */
export function watchCommits(
  memory: CommitMemory,
  facts: ServerFacts,
  { k, at }: { readonly k: number; readonly at: number },
): CommitMemory {
  const [before] = memory.polls;
  if (before === undefined) return { ...noCommits, polls: [facts] };
  const polls = [facts, before];
  if (before.executed === facts.executed) return { ...memory, polls };
  if (commitsWaited([facts, ...memory.polls], k)) return { ...noCommits, polls };
  // A commit in progress may have been acknowledged long ago, and SET GTID_PURGED commits nothing.
  const known = [before.executed, before.owned, facts.purged].map(parse).reduce((a, b) =>
    union(a, b)
  );
  const added = position(formatLine(subtract(parse(facts.executed), known)));
  if (added === EMPTY_POSITION) return { ...memory, polls };
  const { since = at, polls: count = 0 } = currentSeries(memory, at) ?? {};
  const series = { since, last: at, polls: count + 1 };
  return { polls, set: gtidPositions.union(memory.set, added), series };
}

/** Whether the commits between the two newest polls waited. */
function commitsWaited(polls: readonly ServerFacts[], k: number): boolean {
  const sources = polls.map(({ semiSyncSource }) => semiSyncSource);
  const active = sources.slice(0, 2).every(({ enabled, status, waitForCount }) =>
    enabled && status && waitForCount >= k
  );
  const [now, before, earlier] = sources.map(({ counters }) => counters);
  if (!active || now === undefined || before === undefined) return active;
  // A poll reads the counters after the GTID set, so the previous one may have counted these commits.
  return now.bypasses <= before.bypasses && now.requests !== earlier?.requests;
}

function currentSeries({ series }: CommitMemory, at: number): CommitMemory["series"] {
  return series !== null && at - series.last < seriesGapMs ? series : null;
}

/** Whether commits have completed without acknowledgements for longer than a correction takes. */
export function continuesUnacknowledged(memory: CommitMemory, at: number): boolean {
  const series = currentSeries(memory, at);
  return series !== null && series.polls >= correctionPolls &&
    series.last - series.since >= correctionMs;
}

export type CommitCheckOptions = Pick<
  Context,
  "clock" | "protocol" | "reportFindings" | "state" | "store"
>;

export class CommitCheck {
  readonly #options: CommitCheckOptions;
  #memory = noCommits;
  /** The term and the wait count to which the memory applies. */
  #scope = "";

  constructor(options: CommitCheckOptions) {
    this.#options = options;
  }

  /** Called with every poll. Null means that MySQL did not respond. */
  check(facts: ServerFacts | null): Pick<ServerView, "unacknowledged"> {
    const { clock, reportFindings } = this.#options;
    this.#memory = this.#next(facts);
    const { set } = this.#memory;
    const continues = continuesUnacknowledged(this.#memory, clock.now());
    const message = `${truncate(set, 120)} completed without acknowledgements, and may exist ` +
      "only on this server";
    const found = set === EMPTY_POSITION ? [] : [failedCheck("commits_unacknowledged", message)];
    reportFindings("commits", found);
    return found.length > 0 || continues ? { unacknowledged: { set, continues } } : {};
  }

  #next(facts: ServerFacts | null): CommitMemory {
    const { clock, protocol, store } = this.#options;
    const state = this.#options.state();
    const { lastLeader } = state.durable;
    const k = waitCount(state.durable);
    const applies = k > 0 && store.current.memory.semiSyncCheck && lastLeader?.id === protocol.id;
    if (!applies) return noCommits;
    // After a fence, the result stands until the node follows another leader or is elected again.
    const scope = `${lastLeader.term} ${k}`;
    const memory = scope === this.#scope ? this.#memory : noCommits;
    this.#scope = scope;
    if (facts === null || !isLeading(state) || state.transfer?.stage === "demoting") {
      return { ...memory, polls: [] };
    }
    const next = watchCommits(memory, facts, { k, at: clock.now() });
    if (next.set === EMPTY_POSITION) return next;
    const copies = Object.values(state.replies)
      .filter((reply) => reply.acknowledges && gtidPositions.contains(reply.position, next.set));
    return copies.length < k ? next : { ...next, set: EMPTY_POSITION };
  }
}
