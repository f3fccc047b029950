/**
 * Cancels an xtrabackup rebuild in the two steps that a clone does not have: preparing the copy and
 * setting gtid_purged. A real process or lock holds the job in that step, so that the cancel hits
 * exactly there.
 */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { commandLineOf } from "../support/command_lines.ts";
import type { HostNode } from "../support/hosts_lab_node.ts";

const patienceMs = 60_000;
const jobMs = 180_000;
const statementMs = 5_000;
const preparing = /xtrabackup\/main.* --prepare/;

/** Holds a node's job in one step until it is disposed of. */
type Hold = (joiner: HostNode) => Promise<AsyncDisposable>;

export const holds: Readonly<Record<string, Hold>> = {
  "while its copy is prepared": async (joiner) => {
    const pid = await pidOf(joiner, preparing);
    Deno.kill(pid, "SIGSTOP");
    return { [Symbol.asyncDispose]: () => Promise.resolve(Deno.kill(pid, "SIGCONT")) };
  },
  "just before gtid_purged is set": async (
    joiner,
  ) => {
    const before = timesLogged(joiner, "Verified:");
    await pidOf(joiner, preparing);
    // The old server is stopped, so this is the new one. It responds long after its process starts.
    assert.ok(await poll(patienceMs, async () => await joiner.serverGone(0) ? null : true));
    joiner.signalAgent("SIGSTOP");
    const lock = await lockPosition(joiner);
    joiner.signalAgent("SIGCONT");
    const waits = await poll(
      patienceMs,
      () => Promise.resolve(timesLogged(joiner, "Verified:") > before || null),
    );
    assert.ok(waits, "the job waits to reset replication");
    const steps = () =>
      timesLogged(joiner, "Set gtid_purged") + timesLogged(joiner, "gtid_purged needs no change");
    const settings = steps();
    return {
      async [Symbol.asyncDispose]() {
        await lock.close();
        const set = () => Promise.resolve(steps() > settings || null);
        assert.ok(await poll(patienceMs, set), "the job did not finish the gtid_purged step");
      },
    };
  },
};

/** Cancels the held rebuild, and asserts that the node serves its old data again. */
export async function cancelHeld(joiner: HostNode, hold: Hold): Promise<void> {
  const before = (await joiner.status())?.mysql.serverUuid;
  const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"], jobMs);
  {
    await using held = await hold(joiner);
    void held;
    const canceled = await joiner.xenon(["jobs", "cancel"], jobMs);
    assert.ok(succeeded(canceled), describeResult(canceled));
  }
  assert.match((await rebuild).stderrTail, /rolled back to the old data, nothing was lost/);
  const back = await poll(patienceMs, async () => {
    return (await joiner.status())?.mysql.serverUuid === before ? true : null;
  });
  assert.ok(back, "the old server is back");
}

/** Waits until a program with such a command line runs on the host. */
async function pidOf(node: HostNode, line: RegExp): Promise<number> {
  const found = await poll(patienceMs, async () => {
    return (await node.host.pids()).find((pid) => line.test(commandLineOf(pid))) ?? null;
  });
  assert.ok(found !== undefined, `no ${line} on ${node.id}`);
  return found;
}

/** How many log messages so far begin with `start`. */
function timesLogged({ logPath }: HostNode, start: string): number {
  return Deno.readTextFileSync(logPath).split(`"${start}`).length;
}

/**
 * Takes a lock, as soon as the server responds, that blocks resetting replication and the binary
 * log.
 */
async function lockPosition(node: HostNode) {
  const connection = await poll(patienceMs, () => node.root(statementMs).catch(() => null));
  assert.ok(connection !== undefined, "the new server answers");
  await connection.query("LOCK TABLES mysql.gtid_executed READ", { deadlineMs: statementMs });
  return connection;
}
