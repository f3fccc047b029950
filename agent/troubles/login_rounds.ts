/**
 * New logins all the time, one after the other: as the agent at its own server, and as a replica at every
 * member that may lead. A failover needs them, and sessions of long ago prove nothing about them.
 */
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import { memberOf, replicaOf } from "../../raft/quorum.ts";
import type { State } from "../../raft/state.ts";
import type { Config } from "../../raft/types.ts";
import { type Door, isOpen, loginTroubles, noted, type Outcome } from "./login_troubles.ts";
import type { Clock, Logins, Peers } from "../ports.ts";
import { Periodic } from "../../lib/periodic.ts";
import { leaderOf } from "../status/snapshot.ts";
import type { Trouble } from "./trouble.ts";
import { callPeer } from "../rpc/call_peer.ts";

export interface LoginRoundsOptions {
  readonly config: Config;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly logins: Logins;
  /** Spreads the agents' rounds. */
  readonly seed: number;
  readonly state: () => State;
  /** Null while the server does not answer. */
  readonly facts: () => ServerFacts | null;
  readonly found: (troubles: readonly Trouble[]) => void;
}

/** Each door is tried so often. */
const roundMs = 20_000;
/** Between two logins, also where one that failed is tried again. */
const pauseMs = 5_000;
/** Agents answer from memory. */
const statusMs = 2_000;

/** The logins of one agent. */
export class LoginRounds {
  readonly #options: LoginRoundsOptions;
  #outcomes: readonly Outcome[] = [];
  #next = 0;
  #last: Door | null = null;
  readonly #rounds: Periodic;

  constructor(options: LoginRoundsOptions) {
    this.#options = options;
    const { clock } = options;
    this.#rounds = new Periodic({ clock, run: () => this.#round(), intervalMs: roundMs });
  }

  start(): void {
    this.#rounds.start(pauseMs + this.#options.seed % pauseMs);
  }

  stop(): void {
    this.#rounds.stop();
  }

  /** One login; gives the time until the next one. */
  async #round(): Promise<number> {
    const doors = this.#doors();
    this.#outcomes = this.#outcomes.filter(({ door }) => doors.some((one) => isSame(one, door)));
    // In turns, so that one that stays in doubt keeps nobody else waiting.
    const doubted = this.#outcomes.find((one) => isOpen(one) && one.door !== this.#last)?.door;
    const door = doubted ?? doors[this.#next++ % Math.max(1, doors.length)];
    this.#last = door ?? null;
    if (door === undefined) {
      this.#options.found([]);
      return roundMs;
    }
    const visited = await this.#knock(door);
    this.#note(door, visited);
    if (this.#outcomes.some(isOpen)) return pauseMs;
    return Math.max(pauseMs, roundMs / doors.length);
  }

  #note(door: Door, visited: LoginProbeResult | null): void {
    const { clock, config, state, facts, found } = this.#options;
    const before = this.#outcomes.find((one) => isSame(one.door, door));
    const others = this.#outcomes.filter((one) => one !== before);
    // Who does not answer is down, which says nothing about logins.
    const now = visited === null ? [] : [
      noted(before, { door, visited, times: 0, since: clock.now() }),
    ];
    this.#outcomes = [...others, ...now];
    const scene = {
      leader: leaderOf(config, state()),
      initConnect: facts()?.initConnect ?? "",
    };
    found(loginTroubles(this.#outcomes, scene));
  }

  /** Where somebody would have to get in after a failover. */
  #doors(): readonly Door[] {
    const { config, state, facts } = this.#options;
    const own = facts();
    const { membership } = state().durable;
    if (own === null || membership === null) return [];
    const others = membership.members.filter(({ id, kind }) =>
      kind === "voter" && id !== config.id
    );
    const agent: Door = { kind: "agent", id: config.id };
    const replicas: readonly Door[] = [
      ...(own.initConnect === "" ? [] : [{ kind: "replica", id: config.id } as const]),
      ...others.map(({ id }) => ({ kind: "member", id }) as const),
    ];
    // Without its own login no agent opens its server: that one is tried every second time.
    return replicas.length === 0 ? [agent] : replicas.flatMap((door) => [agent, door]);
  }

  async #knock(door: Door): Promise<LoginProbeResult | null> {
    const { config, logins, state, facts } = this.#options;
    if (door.kind === "agent") return await logins.agent();
    const source = door.kind === "replica" ? null : await this.#sourceOf(door.id);
    if (source === undefined) return null;
    const replica = replicaOf(memberOf(state().durable.membership, config.id) ?? config);
    const user = facts()?.replication?.sourceUser || null;
    return await logins.replica({ source, replica, user });
  }

  /** Where the MySQL of a member is; undefined while that does not run, or its agent does not answer. */
  async #sourceOf(id: string) {
    const { peers } = this.#options;
    const answer = await callPeer(peers, id, {
      method: "node.status",
      params: {},
      deadlineMs: statusMs,
    });
    if ("failed" in answer || answer.ok.mysql.state !== "ALIVE") return undefined;
    const { endpoint } = answer.ok.mysql;
    const colon = endpoint.lastIndexOf(":");
    const host = endpoint.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
    return { host, port: Number(endpoint.slice(colon + 1)) };
  }
}

function isSame(one: Door, other: Door): boolean {
  return one.kind === other.kind && one.id === other.id;
}
