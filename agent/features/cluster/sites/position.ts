/** Both ends of `standby.position`, by which a standby learns what its upstream cluster has committed. */
import { committedPosition } from "../../../../raft/data/committed.ts";
import { callPeer, type Peers } from "../../../transport/rpc/calls.ts";
import type { Params, Result } from "../../../schemas/methods.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { recentStandbys } from "../../../schemas/standby.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";

type PositionContext = Pick<Context, "protocol" | "state" | "store" | "date">;

/** A standby's position is written to the state file at most this often. */
const recordEveryMs = 10_000;
const standbysMax = 16;

export function positionMethods(context: PositionContext): RpcMethods {
  return serve({
    "standby.position": async (standby) => {
      await recordStandby(context, standby);
      const { protocol } = context;
      const state = context.state();
      const { membership, term, checked } = state.durable;
      if (membership === null) throw new RpcError("refused", `${protocol.id} is in no cluster`);
      const committed = committedPosition(protocol, state);
      const origins = checked.map(({ origin }) => origin).filter((origin) => origin !== "");
      return {
        cluster: membership.cluster,
        members: membership.members.filter(({ kind }) => kind !== "witness").map(({ id }) => id),
        primary: committed === null ? null : { term, source: protocol.source, committed, origins },
      };
    },
  });
}

async function recordStandby(
  { store, date }: PositionContext,
  { executed, ...standby }: Params<"standby.position">,
): Promise<void> {
  const seenAt = date();
  const all = recentStandbys(store.current.memory.standbys, seenAt);
  const known = all.find((stored) => stored.cluster === standby.cluster);
  const others = all.filter((stored) => stored !== known);
  if (executed === null) return known && await store.remember({ standbys: others });
  const isRecent = known !== undefined && Math.abs(seenAt - known.seenAt) < recordEveryMs;
  if (isRecent && known.serverUuid === standby.serverUuid) return;
  await store.remember({
    standbys: [...others, { ...standby, executed, seenAt }].slice(-standbysMax),
  });
}

export type UpstreamPrimary = NonNullable<Result<"standby.position">["primary"]>;

interface TrackerOptions extends Pick<Context, "clock"> {
  readonly cluster: string;
  readonly addresses: readonly string[];
}

const callMs = 3_000;
/** Members other than the primary are called this often, so that they keep their binary logs too. */
const othersEveryMs = 2_000;
/** The same while no primary responds. */
const searchEveryMs = 200;

/** Finds the primary of an upstream cluster. A member that does not respond delays no other call. */
export class PositionTracker {
  /** The latest reply of the highest term. What it reports as committed stays committed. */
  primary: UpstreamPrimary | null = null;
  /** As the primary lists them; empty until it has replied. */
  members: readonly string[] = [];
  readonly #options: TrackerOptions;
  /** When each member last replied; Infinity during a call. */
  readonly #calledAt = new Map<string, number>();
  readonly #failures = new Map<string, string>();
  #leader: string | null = null;

  constructor(options: TrackerOptions) {
    this.#options = options;
  }

  /** Null while the primary responds. */
  get error(): string | null {
    if (this.#leader !== null) return null;
    const [failure] = [...this.#failures.values()].sort();
    return `no primary of the upstream cluster responds${failure ? ` (${failure})` : ""}`;
  }

  /** Starts the calls that are due. */
  poll(peers: Peers, standby: Params<"standby.position">): void {
    const everyMs = this.#leader === null ? searchEveryMs : othersEveryMs;
    for (const address of new Set([...this.#options.addresses, ...this.members])) {
      const sinceMs = this.#options.clock.now() - (this.#calledAt.get(address) ?? -Infinity);
      if (sinceMs >= (address === this.#leader ? 0 : everyMs)) {
        void this.#call(peers, address, standby);
      }
    }
  }

  async #call(peers: Peers, address: string, params: Params<"standby.position">): Promise<void> {
    const { clock, cluster } = this.#options;
    this.#calledAt.set(address, Infinity);
    const reply = await callPeer(peers, address, {
      method: "standby.position",
      params,
      deadlineMs: callMs,
    });
    this.#calledAt.set(address, clock.now());
    if (this.#leader === address) this.#leader = null;
    if ("failed" in reply || reply.ok.cluster !== cluster) {
      const reason = "failed" in reply ? reply.failed.message : "it belongs to another cluster";
      return void this.#failures.set(address, `${address}: ${reason}`);
    }
    this.#failures.delete(address);
    const { primary, members } = reply.ok;
    if (primary === null || primary.term < (this.primary?.term ?? 0)) return;
    this.#leader = address;
    this.primary = primary;
    this.members = members;
  }
}
