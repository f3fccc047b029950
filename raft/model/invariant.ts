/** Cheap invariant checks that run after every step, also in production. */
import type { State } from "./state.ts";
import type { Config } from "./types.ts";
import { isNewer } from "./quorum.ts";

/** A violated invariant. It ends the process, because a dead agent costs only a failover. */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/** Throws an `InvariantError` unless `condition` holds. */
export function invariant(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantError(`Broken invariant: ${message}`);
}

/** The default case of an exhaustive switch. */
export function unreachable(value: never): never {
  throw new InvariantError(`Unhandled case: ${JSON.stringify(value)}`);
}

/** Throws if the step from `before` to `after` violates a protocol invariant. */
export function checkState(config: Config, before: State, after: State): void {
  const old = before.durable;
  const now = after.durable;
  invariant(now.term >= old.term, `the term must not decrease: ${old.term} to ${now.term}`);
  invariant(
    now.term > old.term || old.votedFor === null || now.votedFor === old.votedFor,
    `at most one vote per term: ${old.votedFor} to ${now.votedFor} in term ${now.term}`,
  );
  invariant(
    old.membership === null ||
      (now.membership !== null && !isNewer(old.membership, now.membership)),
    "the member list must not be replaced by an older one",
  );
  invariant(
    (now.membership?.term ?? 0) <= now.term,
    "the member list must not be from a future term",
  );
  invariant(now.resigned >= old.resigned, "a resignation must not be revoked");
  invariant(
    old.membership === null || now.membership?.cluster === old.membership.cluster,
    "a node never changes its cluster",
  );
  if (after.role === "leader") {
    invariant(now.votedFor === config.id, "a leader voted for itself");
    invariant(now.resigned < now.term, "a leader has not resigned from its term");
    invariant(after.following === null, "a leader must not replicate");
    invariant(!config.witness, "a witness never leads");
  }
  if (after.role === "fencing") {
    invariant(after.receiverStopped === null, "a node must not vote while it is fencing");
  }
}
