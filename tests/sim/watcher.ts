/** The watcher of a dead agent: the real plan and fence, in the loop of agent/features/cluster/watcher/. */
import {
  expectsElection,
  needsWatcher,
  newWatcherMemory,
  planWatcher,
  type WatcherPoll,
} from "../../agent/features/cluster/watcher/plan.ts";
import type { Config, Durable } from "../../raft/model/types.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { SimFencer } from "./fence.ts";
import { incarnationOf, type Procedure, type Site } from "./procedures.ts";
import { Work } from "./work.ts";

const startMs = 300;
const pollMs = 100;

export interface Watching {
  readonly config: Config;
  readonly disk: Durable;
  readonly site: Site;
  readonly date: () => number;
}

/** Returns the function with which the next agent ends it. */
export function startWatcher(watching: Watching): () => void {
  const { config, disk, site: { server, clock, flaws } } = watching;
  if (flaws.agentUnwatched || !server.alive) return () => {};
  if (!needsWatcher(config.id, disk, incarnationOf(server))) return () => {};
  const work = new Work(clock, { ended() {}, failed() {}, frozenForMs: () => 0 });
  work.add({ scope: "plain", op: null, begin: () => watch(watching) });
  return () => work.stop();
}

function* watch({ config: protocol, disk, site, date }: Watching): Procedure {
  const { server, clock, flaws } = site;
  const { process } = server;
  let memory = newWatcherMemory(clock.now);
  yield startMs;
  const agent = { disk, pausedUntil: 0 };
  const fencer = new SimFencer(agent, () => site, { frozen: false });
  while (server.alive && server.process === process) {
    const poll = pollOf(server);
    const moment = { protocol, durable: disk, at: clock.now, date: date() };
    const step = planWatcher(memory, poll, moment);
    memory = step.memory;
    if (step.action === "exit") break;
    if (poll.kind === "answered") {
      fencer.real.setWritable(true);
      const guards = poll.lacksReplicas ||
        expectsElection(memory, moment) && !flaws.watcherAwaitsLoss;
      server.guardSessions = guards ? server.semiSync.k : 0;
    }
    if (step.action === "fence" || flaws.watcherFencesAtOnce) {
      yield* fencer.fence({ name: "quorum_silent", ms: clock.now - memory.startedAt });
      break;
    }
    yield pollMs;
  }
  return null;
}

function pollOf(server: FakeServer): WatcherPoll {
  if (server.hung) return { kind: server.shuttingDown ? "refused" : "failed" };
  const { readOnly, semiSync, semiSyncClients, commitsWait } = server;
  const lacksReplicas = semiSync.on && semiSyncClients < semiSync.k;
  return { kind: "answered", readOnly, lacksReplicas, commitsWait };
}
