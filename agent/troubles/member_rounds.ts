/** Asks the other members all the time what they say of themselves, and compares. */
import { memberOf, quorum } from "../../raft/quorum.ts";
import type { State } from "../../raft/state.ts";
import { type Config, EMPTY_POSITION, type NodeId } from "../../raft/types.ts";
import { outOfReachSentence } from "./data_troubles.ts";
import { fetchNodeInfo, type NodeInfo } from "../members/node_info.ts";
import { noOutsiders, outsiderTroubles } from "./outsider_troubles.ts";
import { noSince, releaseTroubles, unlikeTroubles } from "./member_troubles.ts";
import type { Administration, Clock, Peers } from "../ports.ts";
import { position } from "../positions.ts";
import { Periodic } from "../../lib/periodic.ts";
import { leaderOf } from "../status/snapshot.ts";
import { ReaderTracker } from "../status/readers.ts";
import type { Store } from "../state/store.ts";
import type { Trouble } from "./trouble.ts";

export interface MemberRoundsOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly peers: Peers;
  /** Spreads the agents' rounds. */
  readonly seed: number;
  readonly state: () => State;
  readonly introduce: () => NodeInfo;
  readonly administration: Pick<Administration, "acknowledgers" | "readers">;
  readonly store: Pick<Store, "current" | "remember">;
  readonly found: (troubles: readonly Trouble[]) => void;
}

const roundMs = 5_000;
/** Only the readers of a primary can receive transactions that are later rewound. */
const replicaReadersMs = 15_000;
/** Agents answer from memory. */
const askMs = 2_000;

/** The questions of one agent. */
export class MemberRounds {
  readonly #options: MemberRoundsOptions;
  #since = noSince;
  #outsiders = noOutsiders;
  /** Rounds in a row in which this server lacked what the leader cannot send. */
  #lacking = 0;
  readonly #readers = new ReaderTracker();
  #readersAt = -Infinity;
  readonly #rounds: Periodic;

  constructor(options: MemberRoundsOptions) {
    this.#options = options;
    const round = () => this.#round().then(() => roundMs);
    this.#rounds = new Periodic({ clock: options.clock, run: round, intervalMs: roundMs });
  }

  start(): void {
    this.#rounds.start(roundMs + this.#options.seed % roundMs);
  }

  stop(): void {
    this.#rounds.stop();
  }

  async #round(): Promise<void> {
    const { config, clock, peers, state, introduce, found } = this.#options;
    const { membership } = state().durable;
    if (memberOf(membership, config.id) === undefined) return found([]);
    const ids = (membership?.members ?? []).map(({ id }) => id).filter((id) => id !== config.id);
    const how = { self: config.id, introduce, peers, deadlineMs: askMs };
    const asked = await Promise.all(ids.map((id) => fetchNodeInfo(how, id)));
    const others = asked.flatMap((one) => "node" in one ? [one.node] : []);
    const now = { since: this.#since, at: clock.now() };
    const { since, troubles } = unlikeTroubles(introduce(), others, now);
    this.#since = since;
    const releases = releaseTroubles(introduce(), others, leaderOf(config, state()));
    const outsiders = await this.#outsidersAmong(others);
    found([...troubles, ...releases, ...this.#outOfReach(others), ...outsiders]);
    await this.#trackReaders(others);
  }

  async #trackReaders(others: readonly NodeInfo[]): Promise<void> {
    const { config, clock, state, administration, store } = this.#options;
    const at = clock.now();
    if (config.witness || (state().role !== "leader" && at - this.#readersAt < replicaReadersMs)) {
      return;
    }
    // While the server is down the list stays as it is, for a rewind.
    const sessions = await administration.readers().catch(() => null);
    if (sessions === null) return;
    this.#readersAt = at;
    const { readers: before = [] } = store.current.memory;
    const readers = this.#readers.next(before, sessions, { members: this.#uuidsOf(others), at });
    if (JSON.stringify(readers) !== JSON.stringify(before)) await store.remember({ readers });
  }

  /** The server UUID of each member with data; null if it did not answer. */
  #uuidsOf(others: readonly NodeInfo[]): readonly (string | null)[] {
    const { state, introduce } = this.#options;
    const uuids = new Map([introduce(), ...others].map(({ id, server }) => [id, server?.uuid]));
    const members = state().durable.membership?.members ?? [];
    return members.filter(({ kind }) => kind !== "witness").map(({ id }) => uuids.get(id) ?? null);
  }

  /** Asked of a leader's server that needs acknowledgements. */
  async #outsidersAmong(others: readonly NodeInfo[]): Promise<readonly Trouble[]> {
    const { clock, state, administration } = this.#options;
    const { role, durable: { membership } } = state();
    const before = this.#outsiders;
    this.#outsiders = noOutsiders;
    if (role !== "leader" || membership === null || quorum(membership).k === 0) return [];
    const members = this.#uuidsOf(others);
    // A server that does not answer is told of elsewhere.
    const sessions = await administration.acknowledgers().catch(() => []);
    const { memory, troubles } = outsiderTroubles(before, sessions, { members, at: clock.now() });
    this.#outsiders = memory;
    return troubles;
  }

  /** What was just removed from the leader's binary log may still be on its way. */
  #outOfReach(others: readonly NodeInfo[]): readonly Trouble[] {
    const { config, state, introduce } = this.#options;
    const leader = others.find(({ id }) => id === leaderOf(config, state()));
    const own = introduce();
    const lacks = leader === undefined || own.witness || state().server.errant
      ? EMPTY_POSITION
      : config.positions.subtract(position(leader.purged), position(own.held));
    this.#lacking = lacks === EMPTY_POSITION ? 0 : this.#lacking + 1;
    if (leader === undefined || this.#lacking < 2) return [];
    const sentence = outOfReachSentence("this node", lacks, leader.id as NodeId);
    return [{ name: "transactions_out_of_reach", sentence }];
  }
}
