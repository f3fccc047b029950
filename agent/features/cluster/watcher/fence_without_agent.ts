/**
 * Fences the local server for `xenon mysql prestop` while its agent is down. A clean shutdown of a
 * writable primary would confirm commits that no replica has.
 */
import { Sessions } from "../../../../mysql/client/sessions.ts";
import { DemoteRequest } from "../../../../mysql/operations/demote.ts";
import { createClock } from "../../../../lib/real_clock.ts";
import { FenceRun } from "../../../../mysql/operations/fence.ts";
import { isBelow } from "../../../../mysql/server/server_process.ts";
import { isManaged, isReadOnly } from "../../../../raft/model/state.ts";
import type { Config } from "../../../config/config_shape.ts";
import { openServer, readServerLocation, serverPort } from "../../mysql/server/server.ts";
import { readAgentLogin, readStored, waitingCommits } from "../../mysql/server/database.ts";
import { endWatchers } from "./shell.ts";
import { Fencer } from "../failover/fencer.ts";

const deadlineMs = 5_000;

/**
 * `pid` is the main process of the unit that is stopping, and `leftMs` the time until systemd
 * signals it. Returns a message for the journal.
 */
export async function fenceWithoutAgent(
  config: Config,
  pid: number,
  leftMs: number,
): Promise<string> {
  const clock = createClock();
  const shutdownAt = clock.now() + leftMs;
  const { durable } = await readStored(config);
  if (!isManaged(durable) || durable.votedFor !== config.server.id) {
    return "Nothing to do: this node is not the primary of a cluster";
  }
  const server = openServer(config, await readServerLocation(config), null);
  const identity = await server.identify();
  if (identity === null || !isBelow(identity.pid, pid)) {
    return `Nothing to do: process ${pid} is not the server of this agent`;
  }
  // It could miss this fence, and then kill the server for its shutdown.
  endWatchers(config.raft.stateDirectory);
  const endpoint = await readAgentLogin(config);
  await using sessions = new Sessions({ endpoint, connectMs: deadlineMs });
  const waiting = waitingCommits(config, durable);
  const request = new DemoteRequest();
  let run: FenceRun | null = null;
  const start = () => new FenceRun({ sessions, request, waiting }, () => run = null);
  const fencer = new Fencer({
    config,
    clock,
    log: { write() {} },
    store: { current: { durable } },
    database: { fence: (waitMs) => (run ??= start()).wait(waitMs) },
    server: serverPort(server),
    // Only the agent can tell a frozen server from a busy one.
    watch: { identity, frozen: false },
  });
  if (!isReadOnly(durable)) fencer.presumeWritable();
  const outcome = await fencer.fence({ stopping: true, shutdownAt });
  switch (outcome.kind) {
    case "closed":
      return "The agent does not respond; MySQL is read-only and may stop";
    case "gone":
      return "Nothing to do: mysqld has exited";
    case "killed":
      return `The agent does not respond; killed mysqld ${identity.pid}: ${outcome.reason}`;
    case "failed":
      return `The agent does not respond; MySQL may stop: ${outcome.reason}`;
  }
}
