/** Disks that fill up during a copy over ssh, on an empty host and on one with data. */
import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import type { NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { must, unmount } from "../../lab/hosts/cleanup.ts";
import { assertRolledBack, isLeftover } from "../rebuild/rebuild_jobs.ts";

const jobMs = 180_000;
const fillMs = 60_000;
/** More than a whole copy, because a tmpfs cannot shrink below what it holds. */
const spareBytes = 150 * 2 ** 20;

/** The context of these tests; it can wait until a copy is in progress. */
export interface Filling {
  readonly donor: string;
  readonly sending: (joiner: NamespaceNode) => Promise<unknown>;
}

/** A new host's disk fills up after the preflight checks. */
export async function fillNewHost(node: NamespaceNode, filling: Filling): Promise<void> {
  const { dataDirectory } = node.sandbox;
  await node.erase();
  await mountMemory(dataDirectory);
  await node.startAgent();
  try {
    await node.waitForAgent();
    await fillDuringRebuild(node, filling);
    assert.deepEqual(namesIn(dataDirectory), [".xenon-filler"]);
  } finally {
    await unmount(dataDirectory);
  }
}

/** The same for a node with data. `whole` waits until it is a healthy member again. */
export async function fillUnderData(
  node: NamespaceNode,
  filling: Filling & { readonly whole: () => Promise<void> },
): Promise<void> {
  const { dataDirectory } = node.sandbox;
  const away = `${dataDirectory}.away`;
  await ended(node);
  Deno.renameSync(dataDirectory, away);
  Deno.mkdirSync(dataDirectory, { mode: 0o700 });
  await mountMemory(dataDirectory, 2_000);
  try {
    await copy(`${away}/.`, dataDirectory);
    await node.startAgent();
    await filling.whole();
    const before = (await node.status())?.mysql.serverUuid;
    await fillDuringRebuild(node, filling);
    Deno.removeSync(`${dataDirectory}/.xenon-filler`);
    await filling.whole();
    assert.equal((await node.status())?.mysql.serverUuid, before);
    assert.deepEqual(namesIn(dataDirectory).filter(isLeftover), []);
  } finally {
    await ended(node);
    Deno.removeSync(away, { recursive: true });
    await copy(dataDirectory, away);
    await unmount(dataDirectory);
    Deno.removeSync(dataDirectory);
    Deno.renameSync(away, dataDirectory);
    await node.startAgent();
  }
}

async function fillDuringRebuild(node: NamespaceNode, { donor, sending }: Filling): Promise<void> {
  const words = ["mysql", "rebuildme", "--method=xtrabackup", "--from", donor];
  const rebuild = node.xenon(words);
  await Promise.race([
    sending(node),
    rebuild.then((result) => assert.fail(`it ended before: ${describeResult(result)}`)),
  ]);
  // Writing gigabytes can take longer than the rebuild, so the disk shrinks first.
  const { blocks, bfree, bsize } = statfsSync(node.sandbox.dataDirectory);
  const resize = (bytes: number) =>
    must(["mount", "-o", `remount,size=${bytes}`, node.sandbox.dataDirectory]);
  await resize((blocks - bfree) * bsize + spareBytes);
  const filler = `${node.sandbox.dataDirectory}/.xenon-filler`;
  await run(["dd", "if=/dev/zero", `of=${filler}`, "bs=1M", "status=none"], { deadlineMs: fillMs });
  assert.match((await rebuild).stderrTail, /disk .* full/);
  await assertRolledBack(node);
  await resize(blocks * bsize);
}

/** Just enough space for the preflight checks: old data, new data and the reserve. */
async function mountMemory(directory: string, megabytes = 1_000): Promise<void> {
  const size = `size=${megabytes}m,mode=0700`;
  await must(["mount", "-t", "tmpfs", "-o", size, "xenon", directory]);
}

async function copy(from: string, to: string): Promise<void> {
  const result = await run(["cp", "-a", from, to], { deadlineMs: jobMs });
  assert.ok(succeeded(result), describeResult(result));
}

async function ended(node: NamespaceNode): Promise<void> {
  node.killWatcher();
  await node.stopAgent("SIGKILL");
  await node.signalServer("SIGTERM");
  await node.serverGone();
}

function namesIn(directory: string): readonly string[] {
  return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
}
