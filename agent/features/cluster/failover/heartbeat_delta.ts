/**
 * Keeps heartbeats small when the GTID history is long.
 *
 * Every heartbeat carries the GTID set with which the leader's term began, the baseline. Once a
 * follower has confirmed the baseline's digest, both sides send GTID sets as their difference from
 * it.
 */
import type { Position } from "../../../../raft/model/types.ts";
import { gtidPositions } from "../../../schemas/positions.ts";
import { sha256 } from "../../../credentials/hashes.ts";
import { isRecord } from "../../../../lib/json.ts";

export interface Baseline {
  readonly set: Position;
  readonly digest: string;
}

const { contains, subtract, union } = gtidPositions;

/** Shorter sets are sent as they are. */
const charactersMin = 1_024;
/** The members of a heartbeat and of its reply that include the whole history. */
const setKeys = new Set(["position", "held", "purged"]);
const nestedKeys = new Set(["message", "base", "forHeld"]);

/** The baseline of the current term, on one side of the heartbeats. */
export class BaselineCache {
  #last: Baseline | null = null;

  /** Null if the set is too short to need a baseline. */
  use(set: string): Baseline | null {
    if (set.length < charactersMin) return null;
    if (this.#last?.set !== set) {
      this.#last = { set: set as Position, digest: sha256(set) };
    }
    return this.#last;
  }

  /** On a follower: the baseline that an encoded heartbeat offers or refers to, if it is known. */
  of(envelope: unknown): Baseline | null {
    if (!isRecord(envelope) || envelope.baseline === undefined) return null;
    const base = isRecord(envelope.message) ? envelope.message.base : null;
    if (isRecord(base) && typeof base.position === "string") this.use(base.position);
    return this.#last?.digest === envelope.baseline ? this.#last : null;
  }
}

/** The digest in an encoded envelope; undefined if it has none. */
export function digestIn(envelope: unknown): unknown {
  return isRecord(envelope) ? envelope.baseline : undefined;
}

/** Adds the digest to an encoded envelope, and leaves its sets complete. */
export function offer(envelope: unknown, { digest }: Baseline): unknown {
  return isRecord(envelope) ? { ...envelope, baseline: digest } : envelope;
}

/** Adds the digest, and replaces each long set by its difference from the baseline. */
export function abbreviate(envelope: unknown, baseline: Baseline): unknown {
  const abbreviated = mapSets(envelope, (text) => {
    if (typeof text !== "string" || text.length < charactersMin) return text;
    const set = text as Position;
    const base = baseline.set;
    const plus = subtract(set, base);
    const minus = contains(set, base) ? "" : subtract(base, set);
    return plus.length + minus.length < text.length ? { plus, minus } : text;
  });
  return offer(abbreviated, baseline);
}

/** Reverses `abbreviate`. What cannot be restored stays as it is, and the schema then rejects it. */
export function expand(envelope: unknown, baseline: Baseline | null): unknown {
  if (baseline === null) return envelope;
  return mapSets(envelope, (delta) => {
    if (!isRecord(delta)) return delta;
    const { plus, minus } = delta;
    if (typeof plus !== "string" || typeof minus !== "string") return delta;
    try {
      return union(subtract(baseline.set, minus as Position), plus as Position);
    } catch (error) {
      if (error instanceof SyntaxError) return delta;
      throw error;
    }
  });
}

function mapSets(value: unknown, change: (set: unknown) => unknown): unknown {
  if (!isRecord(value)) return value;
  const changed = { ...value };
  for (const key in value) {
    if (setKeys.has(key)) changed[key] = change(value[key]);
    else if (nestedKeys.has(key)) changed[key] = mapSets(value[key], change);
  }
  return changed;
}
