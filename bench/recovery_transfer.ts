/**
 * Stores and reads a backup with xenon and with a shell pipeline of the same compressor and cipher, in a directory.
 * xenon's side runs in a child process, which is this file, so that its peak memory can be read.
 */
import { v8Flags } from "../lab/checkout.ts";
import { encodeManifest } from "../backup/local/manifest.ts";
import { downloadBackup, uploadBackup } from "../backup/repository/backups.ts";
import { Repository } from "../backup/repository/repository.ts";
import { describeResult, run, succeeded } from "../lib/process.ts";

type Direction = "upload" | "download";

const limits = { deadlineMs: 6 * 3_600_000 };
const fileBytes = 50_000_000;
const name = "2026-01-01T00-00-00Z";

export async function timedShell(script: string): Promise<number> {
  const result = await run(["bash", "-e", "-o", "pipefail", "-c", script], limits);
  if (!succeeded(result)) throw new Error(describeResult(result));
  return result.durationMs / 1_000;
}

export async function compareTransfer(gigabytes: number, runs: number) {
  await using cleanup = new AsyncDisposableStack();
  const temporary = await Deno.makeTempDir({ prefix: "xenon-bench-" });
  const root = cleanup.adopt(temporary, (path) => Deno.remove(path, { recursive: true }));
  const shell = (script: string) => timedShell(`cd ${root}; ${script}`);
  await createBackup(root, gigabytes);
  await shell("age-keygen -o key");
  const results = { upload: [] as [number, number][], download: [] as [number, number][] };
  const peakMegabytes = { upload: 0, download: 0 };
  const pipelines = {
    upload: "tar -c -C backup . | zstd -q | age -e -i key > piped; sync piped",
    download: "age -d -i key < piped | zstd -d | tar -x -C out",
  };
  for (let count = 0; count < runs; count++) {
    await shell("rm -rf repository piped; mkdir repository");
    for (const direction of ["upload", "download"] as const) {
      await shell("rm -rf out; mkdir out");
      const flags = ["--quiet", "-A", v8Flags];
      const child = await run([
        Deno.execPath(),
        "run",
        ...flags,
        import.meta.filename!,
        root,
        direction,
      ], limits);
      if (!succeeded(child)) throw new Error(describeResult(child));
      const [seconds, megabytes] = JSON.parse(child.stdoutTail);
      await shell("rm -rf out; mkdir out");
      results[direction].push([seconds, await shell(pipelines[direction])]);
      peakMegabytes[direction] = Math.max(peakMegabytes[direction], megabytes);
    }
  }
  return { ...results, peakMegabytes };
}

/** Rows of text that compress about 4 to 1, like table data. The files repeat, but beyond the compressor's window. */
async function createBackup(root: string, gigabytes: number): Promise<void> {
  await Deno.mkdir(`${root}/backup/data`, { recursive: true });
  const row = (_: unknown, id: number) =>
    `${id},${crypto.randomUUID()},${Math.floor(Math.random() * 1e6)},2026-01-01 00:00:00,shipped,`
      .padEnd(124);
  const content = new TextEncoder().encode(Array.from({ length: fileBytes / 125 }, row).join("\n"));
  const files = Math.max(1, Math.round(gigabytes * 1e9 / fileBytes));
  for (let file = 0; file < files; file++) {
    await Deno.writeFile(`${root}/backup/data/${file}.ibd`, content);
  }
  const now = new Date().toISOString();
  const origin = {
    format: 1,
    method: "clone",
    serverVersion: "8.4.0",
    source: "bench",
    gtids: "",
  } as const;
  const manifest = {
    ...origin,
    startedAt: now,
    endedAt: now,
    bytes: files * fileBytes,
    folders: [],
    files: [],
  };
  await Deno.writeTextFile(`${root}/backup/manifest.json`, encodeManifest(manifest));
}

async function transfer(root: string, direction: Direction): Promise<void> {
  const startedAt = performance.now();
  const location = { kind: "directory", path: `${root}/repository` } as const;
  const repository = await Repository.open(
    { location, keyFile: `${root}/key`, bytesPerSecond: 0 },
    { create: true },
  );
  if (direction === "upload") {
    await uploadBackup(repository, {
      path: `${root}/backup`,
      name,
      history: 1,
      onPart: () => {},
    });
  } else await downloadBackup(repository, { name, into: `${root}/out`, onPart: () => {} });
  const kilobytes = Number(/VmHWM:\s*(\d+)/.exec(Deno.readTextFileSync("/proc/self/status"))?.[1]);
  const result = [(performance.now() - startedAt) / 1_000, Math.round(kilobytes / 1_024)];
  Deno.stdout.writeSync(new TextEncoder().encode(JSON.stringify(result)));
}

if (import.meta.main) await transfer(Deno.args[0]!, Deno.args[1] as Direction);
