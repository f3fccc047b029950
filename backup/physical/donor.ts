/**
 * Selects the donor for a rebuild or a backup: the healthy replica with the least lag, or the
 * primary if no replica qualifies.
 */

/** An agent's record of the unlogged writes on its server. */
interface Unlogged {
  readonly firstAt: number;
  readonly changedAt: number;
  readonly tables: readonly string[];
  readonly schemas?: readonly string[];
}

/** A member. Its `status` is null if its agent did not respond. */
export interface DonorCandidate {
  /** `host:port` of its agent. */
  readonly id: string;
  readonly status: {
    readonly role: string;
    readonly alive: boolean;
    /** Both replication threads run. */
    readonly replicates: boolean;
    readonly acknowledges?: boolean;
    /** A delayed replica is used only on request. */
    readonly delayed?: boolean;
    /** Its agent knows no leader. */
    readonly hasNoLeader?: boolean;
    /** It has errant transactions, or has diverged. */
    readonly errant?: boolean;
    /** Its data may differ. It is used only on request, or if no other member qualifies. */
    readonly suspect?: boolean;
    /** A clone cannot connect to it. It is used only on request, or if no other member qualifies. */
    readonly lacksTls?: boolean;
    /** It has changes that are in no binary log, and so will the copy. */
    readonly unlogged?: Unlogged | undefined;
    /** It lacks such changes of the primary. */
    readonly lacksUnlogged?: boolean;
    /** Its tables outside InnoDB are known to be wrong. */
    readonly awaitsRepair?: boolean;
    /** It is suspect because of a wrong page checksum. */
    readonly damaged?: boolean;
    /** Its crash recovery would read redo log blocks without checksums. */
    readonly uncheckedRedo?: boolean;
    /** The received transactions that an applier error holds back. */
    readonly unapplied?: string;
    /** Null while unknown. */
    readonly secondsBehind: number | null;
    /** Backup state, as in the status table. A donor serves one recipient at a time. */
    readonly backup: string;
    readonly mysql: { readonly host: string; readonly port: number };
    readonly version: string;
    readonly executed: string;
  } | null;
}

export type DonorChoice =
  | { readonly kind: "donor"; readonly donor: DonorCandidate; readonly why: string }
  | { readonly kind: "none"; readonly problems: readonly string[] };

/** The recipient would inherit the donor's lag. */
export const secondsBehindMax = 3_600;

/** Recovery of the copy would stop at the first such block, and leave pages newer than its GTID set. */
export const uncheckedRedoProblem = "a copy would be inconsistent, because its redo log has " +
  "blocks that were written with innodb_log_checksums = OFF; with that variable ON, repeat the " +
  "command after InnoDB's next checkpoint, which innodb_max_dirty_pages_pct = 0 hastens";

/** Returns the donor, or for each member the reason why it does not qualify. */
export function chooseDonor(
  candidates: readonly DonorCandidate[],
  { self, from }: {
    /** ID of the recipient. */
    readonly self: string;
    /** The donor that the operator named; null for automatic selection. */
    readonly from: string | null;
  },
): DonorChoice {
  if (from === self) {
    return none([`${self} cannot be its own donor: name another node with --from`]);
  }
  const others = candidates.filter(({ id }) => id !== self && (from === null || id === from));
  if (others.length === 0) return none([noCandidateMessage(from)]);
  const judged = others.map((candidate) => ({
    candidate,
    problem: problemOf(candidate) ?? leaderContactProblem(candidate, candidates) ??
      (from === null && candidate.status?.delayed ? `${candidate.id} is a delayed replica` : null),
  }));
  const able = judged.filter(({ problem }) => problem === null).map(({ candidate }) => candidate);
  const trusted = able.filter(({ status }) => !status?.suspect);
  const equal = trusted.length > 0 ? trusted : able;
  const withTls = equal.filter(({ status }) => !status?.lacksTls);
  const fit = withTls.length > 0 ? withTls : equal;
  const caveat = trusted.length > 0 ? "" : "; its data is suspect, and so is the copy";
  const followers = fit.filter(({ status }) => status?.role !== "LEADER");
  const [best] = followers.toSorted(byPreference);
  if (best !== undefined) {
    return { kind: "donor", donor: best, why: preferenceOf(best) + caveat };
  }
  const leader = fit.find(({ status }) => status?.role === "LEADER");
  if (leader !== undefined) {
    const why = from === null ? "the primary, because no replica qualifies" : "the primary";
    return { kind: "donor", donor: leader, why: why + caveat };
  }
  return none(judged.map(({ problem }) => problem ?? ""));
}

/**
 * Why a member cannot be the donor, or null. With `maySend` it may already be busy with this copy.
 */
export function problemOf(
  { id, status }: DonorCandidate,
  { maySend }: { readonly maySend: boolean } = { maySend: false },
): string | null {
  if (status === null) return `${id} cannot be the donor: its agent is not responding`;
  const refuse = (why: string) => `${id} cannot be the donor: ${why}`;
  if (!status.alive) return refuse("its MySQL server is not responding");
  if (status.role === "WITNESS") return refuse("it is a witness and has no data");
  if (status.role === "INVALID") return refuse("it is INVALID (diverged from the primary)");
  if (status.errant) return refuse('it has errant transactions; see "xenon errant list"');
  if (status.lacksUnlogged) return refuse("it lacks rows that are in no binary log");
  if (status.awaitsRepair) return refuse("its tables outside InnoDB are not repaired yet");
  if (status.uncheckedRedo) return refuse(uncheckedRedoProblem);
  if (status.backup !== "NONE" && !maySend) {
    return refuse(`it is busy (backup state ${status.backup})`);
  }
  if (status.role === "LEADER") return null;
  // xtrabackup may have stopped the applier for this copy.
  if (!status.replicates && !(maySend && status.backup !== "NONE")) {
    return refuse("it is not replicating");
  }
  const behind = status.secondsBehind ?? 0;
  return behind > secondsBehindMax ? refuse(`it is ${behind} s behind the primary`) : null;
}

/** Whether automatic selection finds a donor whose data is not suspect. */
export function hasTrustedDonor(candidates: readonly DonorCandidate[], self: string): boolean {
  const choice = chooseDonor(candidates, { self, from: null });
  return choice.kind === "donor" && !choice.donor.status?.suspect;
}

export function isSuspect(members: readonly DonorCandidate[], id: string): boolean {
  return members.some((member) => member.id === id && member.status?.suspect === true);
}

/** A node without contact to the leader may have diverged without knowing it. */
function leaderContactProblem(
  { id, status }: DonorCandidate,
  all: readonly DonorCandidate[],
): string | null {
  const led = all.some((member) => member.status?.role === "LEADER");
  return led && status?.hasNoLeader === true
    ? `${id} cannot be the donor: it has no contact with the leader`
    : null;
}

/** Voters before idle nodes and learners, then the least lag, then by name. */
function byPreference(left: DonorCandidate, right: DonorCandidate): number {
  return rankOf(left) - rankOf(right) ||
    (left.status?.secondsBehind ?? secondsBehindMax) -
      (right.status?.secondsBehind ?? secondsBehindMax) ||
    (left.id < right.id ? -1 : 1);
}

function rankOf({ status }: DonorCandidate): number {
  return status?.role === "FOLLOWER" ? 0 : 1;
}

function preferenceOf({ status }: DonorCandidate): string {
  const behind = status?.secondsBehind ?? null;
  const kind = status?.role === "FOLLOWER" ? "healthy replica" : `healthy ${status?.role} node`;
  return behind === null ? kind : `${kind}, ${behind} s behind`;
}

function none(problems: readonly string[]): DonorChoice {
  return { kind: "none", problems };
}

function noCandidateMessage(from: string | null): string {
  return from === null
    ? "No donor is available: name the agent of a healthy member with --from=HOST:PORT"
    : `The donor ${from} is not responding: --from must be the HOST:PORT of the donor's agent`;
}
