/**
 * Cancels an xtrabackup rebuild in the two steps that a clone does not have: preparing the copy and
 * setting gtid_purged. A real process or lock holds the job in that step, so that the cancel hits
 * exactly there.
 */
import assert from "node:assert/strict";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { commandLineOf } from "../support/command_lines.ts";
import { assertRolledBack } from "../rebuild/rebuild_jobs.ts";

const statementMs = 5_000;
const preparing = /(^xtrabackup|xtrabackup\/main).* --prepare/;

/** Holds a node's job in one step until it is disposed of. */
type Hold = (joiner: NamespaceNode) => Promise<AsyncDisposable>;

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
    await waitFor(async () => await joiner.serverGone(0) ? null : true);
    joiner.signalAgent("SIGSTOP");
    const lock = await lockPosition(joiner);
    joiner.signalAgent("SIGCONT");
    await waitFor(
      () => timesLogged(joiner, "Verified:") > before,
      "the job waits to reset replication",
    );
    const steps = () =>
      timesLogged(joiner, "Set gtid_purged") + timesLogged(joiner, "gtid_purged needs no change");
    const settings = steps();
    return {
      async [Symbol.asyncDispose]() {
        await lock.close();
        const set = () => Promise.resolve(steps() > settings || null);
        await waitFor(set, "the job did not finish the gtid_purged step");
      },
    };
  },
};

/** Cancels the held rebuild, and asserts that the node serves its old data again. */
export async function cancelHeld(joiner: NamespaceNode, hold: Hold): Promise<void> {
  const before = (await joiner.status())?.mysql.serverUuid;
  const rebuild = joiner.xenon(["mysql", "rebuildme", "--method=xtrabackup"]);
  {
    await using held = await hold(joiner);
    void held;
    await joiner.xenonOk("jobs", "cancel");
  }
  assert.deepEqual((await rebuild).ended, { how: "exit", code: 1 });
  await assertRolledBack(joiner);
  await waitFor(async () => {
    return (await joiner.status())?.mysql.serverUuid === before;
  }, "the old server is back");
}

/** Waits until a program with such a command line runs on the host. */
async function pidOf(node: NamespaceNode, line: RegExp): Promise<number> {
  return await waitFor(async () => {
    return (await node.host.pids()).find((pid) => line.test(commandLineOf(pid))) ?? null;
  }, `no ${line} on ${node.id}`);
}

/** How many log messages so far begin with `start`. */
function timesLogged({ logPath }: NamespaceNode, start: string): number {
  return Deno.readTextFileSync(logPath).split(`"${start}`).length;
}

/**
 * Takes a lock, as soon as the server responds, that blocks resetting replication and the binary
 * log.
 */
async function lockPosition(node: NamespaceNode) {
  const connection = await waitFor(() => node.root().catch(() => null), "the new server answers");
  await connection.query("LOCK TABLES mysql.gtid_executed READ", { deadlineMs: statementMs });
  return connection;
}
