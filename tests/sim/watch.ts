/**
 * What a simulated agent does at every poll: reports changes to the core, maintains the requested
 * replication, and releases commits whose acknowledgement was lost.
 */
import type { Following } from "../../raft/effect.ts";
import type { Reason } from "../../raft/reason.ts";
import { EMPTY_POSITION, type Position, type ServerView, UNSEEN_SERVER } from "../../raft/types.ts";
import { accountOf, follow, type Site, statement, type Wanted } from "./procedures.ts";
import type { Environment } from "./surroundings.ts";
import { sameView, viewOf } from "./view.ts";
import type { Work } from "./work.ts";

const quietMs = 500;
const blockedMs = 200;
const unfitElections = 5;

/** The parts of the agent that its monitor uses. */
export interface Watched {
  readonly seen: (view: ServerView) => void;
  /** The term for which the server was promoted, or null. */
  readonly leads: () => number | null;
  readonly following: () => Following | null;
  readonly mayForget: () => boolean;
  readonly replacesRelayLog: () => boolean;
  readonly work: () => Work | null;
  readonly site: () => Site;
}

export class Watch {
  readonly #environment: Environment;
  readonly #agent: Watched;
  #view = UNSEEN_SERVER;
  #viewSentAt = -Infinity;
  #committedSeen = -1;
  #blockedSince = Infinity;
  #hungSince = Infinity;
  #unfitUntil = -Infinity;
  /** The GTID set at which a replica with a failed applier stopped acknowledging. */
  #quietAt: Position | null = null;

  constructor(world: Environment, agent: Watched) {
    this.#environment = world;
    this.#agent = agent;
  }

  /** The agent died, so its next process starts without a poll. */
  forget(): void {
    this.#view = UNSEEN_SERVER;
    this.#quietAt = null;
  }

  /** Makes the node temporarily ineligible after no replica could replicate from it. */
  fenced(why: Reason): void {
    const { clock, config } = this.#environment;
    if (why.name !== "replicas_unconnected") return;
    this.#unfitUntil = clock.now + unfitElections * config.electionMs;
  }

  poll(): void {
    const { clock, hook } = this.#environment;
    const { server, flaws } = this.#environment.site;
    const stuck = server.commitsWait && server.committed === this.#committedSeen;
    this.#blockedSince = stuck ? Math.min(this.#blockedSince, clock.now) : Infinity;
    this.#hungSince = server.hung ? Math.min(this.#hungSince, clock.now) : Infinity;
    this.#committedSeen = server.committed;
    const blocked = clock.now - this.#blockedSince >= blockedMs;
    if (blocked) hook("waiting", server.index);
    const hung = clock.now - this.#hungSince >= quietMs;
    // A hanging poll reports nothing until its deadline.
    if (server.hung && !hung) return;
    const seen = viewOf(server, { flaws, blocked, hung });
    const ineligible = clock.now < this.#unfitUntil
      ? "nobody could replicate from it"
      : seen.ineligible;
    const view = { ...seen, ineligible, ...this.#acknowledged(seen) };
    if (!sameView(view, this.#view) || clock.now - this.#viewSentAt >= quietMs) {
      this.#view = view;
      this.#viewSentAt = clock.now;
      const drained = !server.receiver.running && server.applied === server.relay.length;
      server.relayLog.told = drained ? 0 : server.relayLog.received;
      this.#agent.seen(view);
    }
    if (blocked && this.#agent.leads() !== null && !flaws.neverNudges) this.#nudge();
    this.keepFollowing();
  }

  /** As agent/features/failover/held_replica.ts reports it. */
  #acknowledged({ position }: ServerView): Pick<ServerView, "acknowledged"> {
    const { server } = this.#environment.site;
    const quiet = server.applierFailed && !server.acknowledges &&
      !this.#agent.following()?.acknowledge;
    this.#quietAt = quiet ? this.#quietAt ?? position : null;
    return this.#quietAt === null ? {} : { acknowledged: this.#quietAt };
  }

  /** A lost acknowledgement is never resent, so a no-op commit releases the waiting ones. */
  #nudge(): void {
    const work = this.#agent.work();
    if (work === null || work.busy) return;
    const site = this.#agent.site();
    work.add({
      scope: "leadership",
      op: null,
      *begin() {
        if (site.server.openedFor !== null) {
          yield* statement(site, () => site.server.commitEmpty());
        }
        return null;
      },
    });
  }

  keepFollowing(): void {
    const work = this.#agent.work();
    const { server } = this.#environment.site;
    if (work === null || work.busy || !server.alive || this.#environment.config.witness) return;
    const wanted = this.#wanted();
    if (server.applierFailed && wanted?.source !== server.receiver.source) {
      this.#environment.site.replication.stopReceiver(server);
      if (!this.#agent.replacesRelayLog()) return;
      server.emptyRelayLog();
    }
    const kept = wanted === null
      ? !server.receiver.running
      : server.receiver.running && server.receiver.source === wanted.source &&
        server.receiver.account === wanted.account &&
        server.acknowledges === wanted.acknowledges && server.applierRunning;
    if (kept || server.openedFor !== null) return;
    const desired = this.#agent.following();
    const site = this.#agent.site();
    const { emptiesFreely } = this.#environment.site.flaws;
    if (server.relayLog.lost && !emptiesFreely && !this.#agent.mayForget()) return;
    const begin = () => follow(site, () => this.#agent.following() === desired ? wanted : null);
    work.add({ scope: "plain", op: null, begin });
  }

  #wanted(): Wanted | null {
    const following = this.#agent.following();
    if (following === null) return null;
    const { source, acknowledge, replica, skip = EMPTY_POSITION } = following;
    const account = accountOf(replica);
    return {
      source: this.#environment.indexOf(source.id),
      account,
      acknowledges: acknowledge,
      skip,
    };
  }
}
