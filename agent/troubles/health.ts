/** The troubles of one node, from whoever finds them: what every status says, and each one's first warning. */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { isApplierHeld, isReceiverHeld } from "../../mysql/replication/operator_holds.ts";
import type { State } from "../../raft/state.ts";
import type { Config } from "../../raft/types.ts";
import { dataTroubles } from "./data_troubles.ts";
import { watchHistory, wholeHistory } from "./history.ts";
import type { Clock, Log, Server } from "../ports.ts";
import { noReceiverMemory, serverTroubles } from "./server_troubles.ts";
import { leaderOf } from "../status/snapshot.ts";
import { lastChoices, type Trouble } from "./trouble.ts";

export interface HealthOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly log: Log;
  readonly server: Pick<Server, "scarceDataFolder">;
  readonly state: () => State;
}

const lackingMs = 3_000;
const diskEveryMs = 10_000;
/** One that comes back within this time is no news. */
const newsMs = 600_000;
/** Of more sentences, the oldest are forgotten. */
const saidMax = 64;

/** A receiver that is stopped because of an operator's hold is no fault; status describes the hold. */
function isHeldOff(facts: ServerFacts): boolean {
  const { receiver = "stopped", receiverErrorNumber = 0 } = facts.replication ?? {};
  if (isReceiverHeld(facts)) return true;
  return isApplierHeld(facts) && receiver === "stopped" && receiverErrorNumber === 0;
}

/** What stands between this node and the next failover. */
export class Health {
  readonly #options: HealthOptions;
  #memory = noReceiverMemory;
  #history = wholeHistory;
  /** Since when data has been out of somebody's reach; null while all is well. */
  #lackingSince: number | null = null;
  #diskAt = -Infinity;
  /** By who found them. */
  readonly #found = new Map<string, readonly Trouble[]>();
  /** When each sentence was last true. */
  readonly #said = new Map<string, number>();

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** What the server says of itself is not said again by comparing members. */
  get troubles(): readonly Trouble[] {
    const said = new Set(this.#found.get("server")?.map(({ name }) => name));
    return [...this.#found].flatMap(([finder, troubles]) =>
      finder === "members" ? troubles.filter(({ name }) => !said.has(name)) : troubles
    );
  }

  /** What other nodes are told: the name of the first that counts, else of one that makes it the last choice. */
  get short(): string | null {
    const now = this.#options.clock.now();
    const { troubles } = this;
    const told = troubles.find(({ countsAt = 0 }) => now >= countsAt) ??
      troubles.find(({ name }) => lastChoices.has(name));
    return told?.name ?? null;
  }

  /** Why an operator should not make this node the leader yet; null when nothing speaks against it. */
  get tooEarly(): string | null {
    return this.troubles.find(({ name }) => name === "newer_than_others")?.sentence ?? null;
  }

  /** A look at the server: null when it did not answer, which is told elsewhere. */
  seen(facts: ServerFacts | null): void {
    if (facts === null) {
      this.#memory = noReceiverMemory;
      this.#history = wholeHistory;
      this.found("data", []);
      return this.found("server", []);
    }
    const { config } = this.#options;
    const state = this.#options.state();
    const { following } = state;
    const { memory, troubles } = serverTroubles(this.#memory, facts, {
      at: this.#options.clock.now(),
      leader: leaderOf(config, state),
      follows: state.role === "follower" && state.leader !== null && following !== null &&
        !isHeldOff(facts),
      acknowledges: following?.acknowledge ?? false,
    });
    this.#memory = memory;
    const history = watchHistory(this.#history, facts, this.#options.clock.now());
    this.#history = history.memory;
    this.found("server", [...troubles, ...history.troubles]);
    this.#seeData(config, state, facts);
    void this.#seeDisk();
  }

  /** A follower may lack for a moment what was just removed: it is on its way. */
  #seeData(config: Config, state: State, facts: ServerFacts): void {
    const troubles = dataTroubles(config, state, facts);
    const now = this.#options.clock.now();
    this.#lackingSince = troubles.length === 0 ? null : this.#lackingSince ?? now;
    const passing = state.role === "leader" && now - (this.#lackingSince ?? now) < lackingMs;
    this.found("data", passing ? [] : troubles);
  }

  async #seeDisk(): Promise<void> {
    const { clock, server } = this.#options;
    if (clock.now() - this.#diskAt < diskEveryMs) return;
    this.#diskAt = clock.now();
    // A disk that does not say it is no news either: the server's own answers tell how it is.
    const scarce = await server.scarceDataFolder().catch(() => null);
    this.found(
      "disk",
      scarce === null ? [] : [{
        name: "disk_nearly_full",
        sentence: `the disk of ${JSON.stringify(scarce)} is nearly full: free some ` +
          "space there, or commits and acknowledgements stop",
      }],
    );
  }

  /** Replaces what this finder found before. */
  found(finder: string, troubles: readonly Trouble[]): void {
    this.#found.set(finder, troubles);
    const { clock, log } = this.#options;
    const now = clock.now();
    for (const { name, sentence, countsAt } of troubles) {
      const last = this.#said.get(sentence) ?? -Infinity;
      this.#said.delete(sentence);
      this.#said.set(sentence, now);
      if (now - last < newsMs) continue;
      const danger = countsAt === Infinity
        ? "Not as it should be"
        : "The next failover is in danger";
      log.write("warning", `${danger}: ${sentence}`, { trouble: name });
      const oldest = this.#said.keys().next();
      if (this.#said.size > saidMax && !oldest.done) this.#said.delete(oldest.value);
    }
  }
}
