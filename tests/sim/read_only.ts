/** An operator who runs "cluster read-only" and "read-write", and checks that a confirmed state stays. */
import { isLeading } from "../../raft/model/state.ts";
import type { SimAgent } from "./agent.ts";
import { Violation } from "./checkers.ts";
import type { FakeServer, Session } from "./fake_mysql.ts";
import type { SimCluster } from "./forced_quorum.ts";
import { nameOf } from "./view.ts";
import type { ExtendedRun } from "./world.ts";

/** The running agents that believe that they are the primary. */
export function primariesOf({ agents, clock }: SimCluster): readonly SimAgent[] {
  return agents.filter(({ state, pausedUntil }) =>
    state !== null && isLeading(state) && pausedUntil <= clock.now
  );
}

/** Calls `check` whenever a client is told that its write has committed. */
export function onClientCommit(
  { servers }: SimCluster,
  check: (server: FakeServer, session: Session) => void,
): void {
  for (const server of servers) {
    const { onAcknowledged } = server;
    server.onAcknowledged = (session) => {
      onAcknowledged(session);
      check(server, session);
    };
  }
}

export function changeAccess({ cluster, random, faultsEndMs }: ExtendedRun): void {
  const { clock, checkers, hosts, servers } = cluster;
  /** Null from a request for the other state until its success. */
  let confirmed: { readonly readOnly: boolean; readonly term: number } | null = null;
  let requests = 0;
  function request(): void {
    const recovering = clock.now >= faultsEndMs;
    if (recovering && confirmed?.readOnly === false) return;
    clock.after(
      recovering ? 500 : Math.min(random.between(20, 4000), faultsEndMs - clock.now),
      request,
    );
    const primaries = primariesOf(cluster);
    if (primaries.length === 0) return;
    const agent = random.pick(primaries);
    const { term } = agent.disk;
    const readOnly = !recovering && random.chance(0.6);
    const number = ++requests;
    if (confirmed?.readOnly !== readOnly) confirmed = null;
    hosts.operators.setAccess(agent, { access: { readOnly, reason: "" } }, (succeeded) => {
      if (succeeded && number === requests) confirmed = { readOnly, term };
    });
  }
  request();
  onClientCommit(cluster, ({ index }) => {
    if (confirmed?.readOnly) {
      throw new Violation("accessStays", `${nameOf(index)} committed a write`);
    }
  });
  const { onStepped } = checkers;
  checkers.onStepped = (agent) => {
    onStepped(agent);
    const { state, index } = agent;
    if (confirmed === null || state?.role !== "leader" || state.durable.term < confirmed.term) {
      return;
    }
    if (confirmed.readOnly ? servers[index]?.superReadOnly : !state.readOnly) return;
    const what = confirmed.readOnly ? "lets privileged accounts write" : "is read-only again";
    throw new Violation("accessStays", `${nameOf(index)} ${what}`);
  };
}
