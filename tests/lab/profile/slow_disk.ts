/** Limits the disk reads of a server with a cgroup of its own. Needs root. */
import { existsSync } from "node:fs";
import { pause } from "../../../lib/real_clock.ts";
import { must } from "../hosts/cleanup.ts";
import type { Sandbox } from "../../../sandbox/sandbox.ts";

/** Without it, the page cache would serve the reads. */
export const directReadsLine = "innodb_flush_method=O_DIRECT";

const searchEveryMs = 200;

/** Also covers later processes of the server. Disposing of the result ends the limit. */
export async function limitReads(sandbox: Sandbox, perSecond: number): Promise<AsyncDisposable> {
  const disk = await diskOf(sandbox.dataDirectory);
  const [root, file, rule] = existsSync("/sys/fs/cgroup/blkio")
    ? ["/sys/fs/cgroup/blkio", "blkio.throttle.read_iops_device", `${disk} ${perSecond}`]
    : ["/sys/fs/cgroup", "io.max", `${disk} riops=${perSecond}`];
  await using undo = new AsyncDisposableStack();
  const group = Deno.makeTempDirSync({ dir: root, prefix: "xenon-lab-" });
  undo.defer(() => {
    const pids = Deno.readTextFileSync(`${group}/cgroup.procs`).match(/\d+/g) ?? [];
    for (const pid of pids) moveTo(root, Number(pid));
    Deno.removeSync(group);
  });
  Deno.writeTextFileSync(`${group}/${file}`, rule);
  let limited = 0;
  let stopped = false;
  async function search(): Promise<void> {
    const { pid = limited } = await sandbox.server.identify() ?? {};
    if (pid !== limited) moveTo(group, limited = pid);
  }
  await search();
  const searching = (async () => {
    while (!stopped) await pause(searchEveryMs).then(search);
  })();
  undo.defer(() => {
    stopped = true;
    return searching;
  });
  return undo.move();
}

function moveTo(group: string, pid: number): void {
  try {
    Deno.writeTextFileSync(`${group}/cgroup.procs`, String(pid));
  } catch (error) {
    if (existsSync(`/proc/${pid}`)) throw error;
  }
}

/** `major:minor` of the whole disk, because a partition cannot be limited. */
async function diskOf(path: string): Promise<string> {
  const device = `/sys/dev/block/${(await must(["stat", "-c", "%Hd:%Ld", path])).trim()}`;
  if (!existsSync(device)) throw new Error(`"${path}" is not on a block device: set TMPDIR`);
  const parent = existsSync(`${device}/partition`) ? "/.." : "";
  return Deno.readTextFileSync(`${Deno.realPathSync(device)}${parent}/dev`).trim();
}
