/**
 * Protects a primary whose agent has ended, until another agent starts or the server is fenced. A clean
 * shutdown would confirm the commits that wait for replicas, so it opens the sessions of the shutdown
 * guard as the agent does, and fences the server when plan.ts says so.
 */
import { wait } from "../../../../lib/clock.ts";
import { createClock } from "../../../../lib/real_clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import { readUserText } from "../../../../lib/text_file.ts";
import { fixedTransport } from "../../../../mysql/replication/source_tls.ts";
import { MysqlDatabase } from "../../../../mysql/database.ts";
import type { PollResult } from "../../../../mysql/database_types.ts";
import { isReadOnly } from "../../../../raft/model/state.ts";
import { type FoundConfig, readFoundConfig } from "../../../config/config.ts";
import { protocolConfig, RunningConfig } from "../../../config/running_config.ts";
import { readHolder } from "../../../state/lock.ts";
import type { Context } from "../../context.ts";
import { readAgentLogin, readStored, waitingCommits } from "../../mysql/server/database.ts";
import { openServer, readServerLocation, serverPort } from "../../mysql/server/server.ts";
import { intervalsOf } from "../../mysql/watch/intervals.ts";
import { incarnationOf } from "../../mysql/watch/view.ts";
import { LogRing } from "../../process/log/log_ring.ts";
import { flushMs, openAgentLog } from "../../process/log/open.ts";
import { Fencer } from "../failover/fencer.ts";
import {
  expectsElection,
  needsWatcher,
  newWatcherMemory,
  planWatcher,
  type WatcherPoll,
} from "./plan.ts";
import { inputVariable, type WatcherInput } from "./shell.ts";

/** An overloaded server is slower still at a new login. */
const pollMsMax = 120_000;

/** Runs `xenon __watcher`, and returns the exit code. `startMs` is the time that its start has taken. */
export async function runWatcher(text = takeInput(), startMs = performance.now()): Promise<number> {
  const clock = createClock();
  const endedAt = clock.now() - startMs;
  const { found, holder }: WatcherInput = JSON.parse(text);
  const config = await configOf(found);
  using log = openAgentLog(config, { standing: () => undefined, ring: new LogRing() });
  try {
    await watch(
      { config, log, clock },
      endedAt,
      () => readHolder(config.raft.stateDirectory) === holder,
    );
    return 0;
  } catch (error) {
    log.write("error", `The agent has ended, and its watcher has failed: ${messageOf(error)}`, {});
    return 1;
  } finally {
    await log.flush(flushMs);
  }
}

function takeInput(): string {
  const text = Deno.env.get(inputVariable);
  if (text === undefined) throw new Error("Only the agent starts its watcher");
  Deno.env.delete(inputVariable);
  return text;
}

/** The agent's configuration, as after a reload. */
async function configOf(found: FoundConfig): Promise<RunningConfig> {
  const first = readFoundConfig(found);
  if (first.kind !== "config") throw new Error(`The watcher cannot read ${found.path}`);
  const config = new RunningConfig(first);
  const text = await readUserText(found.path).catch(() => found.text);
  const now = readFoundConfig(config.withText(found.path, text));
  if (now.kind === "config") config.take(now);
  return config;
}

async function watch(
  { config, log, clock }: Pick<Context, "config" | "log" | "clock">,
  endedAt: number,
  isInCharge: () => boolean,
): Promise<void> {
  const { durable } = await readStored(config);
  if (!isInCharge() || !needsWatcher(config.server.id, durable, durable.incarnation)) return;
  const server = serverPort(openServer(config, await readServerLocation(config), null));
  const identity = await server.identify();
  if (identity === null || !needsWatcher(config.server.id, durable, incarnationOf(identity))) {
    return;
  }
  const { mysql, raft } = config;
  await using database = new MysqlDatabase({
    endpoint: await readAgentLogin(config),
    replication: {
      user: config.replication.user,
      password: "",
      members: fixedTransport(config.replication.transport),
    },
    leaderSysvars: mysql.leaderSysvars,
    followerSysvars: mysql.followerSysvars,
    connectMs: pollMsMax,
    statementMs: mysql.statementMs,
    fenceMs: raft.fenceMs,
    waiting: waitingCommits(config, durable),
    now: clock.now,
    isMember: () => true,
    warn: (message) => log.write("warning", message, {}),
  });
  const store = { current: { durable } };
  // Only the agent can tell a frozen server from a busy one.
  const watched = { identity, frozen: false };
  const fencer = new Fencer({ config, clock, log, store, database, server, watch: watched });
  const wasPromoted = durable.resumable?.term === durable.term && durable.resigned < durable.term;
  if (wasPromoted && !isReadOnly(durable)) fencer.setWritable(true);
  const protocol = protocolConfig(config);
  const continues = () => isInCharge() && server.checkProcess(identity) !== "dead";
  const moment = () => ({ protocol, durable, at: clock.now(), date: Date.now() });
  for (let memory = newWatcherMemory(endedAt); continues();) {
    if (expectsElection(memory, moment())) database.expectLossOfReplicas();
    const poll = summarize(await database.poll(pollMsMax));
    const step = planWatcher(memory, poll, moment());
    memory = step.memory;
    if (step.action === "exit" || !continues()) return;
    if (poll.kind === "answered") fencer.setWritable(true);
    if (step.action === "fence") {
      const cause = poll.kind === "refused" ? "it is shutting down" : "its replicas have left";
      log.write("warning", `The agent has ended, and its watcher is fencing MySQL: ${cause}`, {});
      if ((await fencer.fence({ isolated: true })).kind !== "failed") return;
    }
    await wait(clock, intervalsOf(config).leaderPollMs);
  }
}

function summarize(poll: PollResult): WatcherPoll {
  if (poll.kind === "failed") return { kind: poll.reason === "refused" ? "refused" : "failed" };
  const { readOnly, semiSyncSource: { enabled, clients, waitForCount, waitSessions } } = poll.facts;
  const lacksReplicas = enabled && clients < waitForCount;
  return { kind: "answered", readOnly, lacksReplicas, commitsWait: waitSessions > 0 };
}
