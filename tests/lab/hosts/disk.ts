/**
 * A host's own file system, which can lose unsynced data, fill up or turn read-only without
 * affecting the machine. It is ext4 on a loop device, backed by memory if there is plenty. Without
 * loop devices it is a tmpfs, which can only fill up.
 */
import { freeBytes } from "../../../mysql/server/server_directories.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { disksDirectory, imagesOf, memoryDirectory, must, removeDisk, unmount } from "./cleanup.ts";

/** Enough memory for five full disks, their servers and the page cache. */
const plentyBytes = 16 * 2 ** 30;
const commandMs = 30_000;
const copyMs = 600_000;
const fullMs = 10_000;

export class HostDisk {
  /** The mount point. */
  readonly directory: string;
  readonly kind: "ext4" | "memory";
  readonly #image: string;

  private constructor(directory: string, image: string, kind: "ext4" | "memory") {
    this.directory = directory;
    this.#image = image;
    this.kind = kind;
  }

  /** Creates and mounts a disk; `name` identifies its host. */
  static async open(name: string, megabytes = 2_048): Promise<HostDisk> {
    const directory = `${disksDirectory}/${name}`;
    Deno.mkdirSync(directory, { mode: 0o700 });
    const image = await imageFor(directory, megabytes);
    try {
      using file = Deno.openSync(image, { create: true, write: true, mode: 0o600 });
      file.truncateSync(megabytes * 1_048_576);
      await must(["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard", image]);
      const disk = new HostDisk(directory, image, "ext4");
      if (succeeded(await run(disk.#mounting(), { deadlineMs: commandMs }))) return disk;
      Deno.removeSync(image);
      const size = `size=${megabytes / 2}m`;
      await must(["mount", "-t", "tmpfs", "-o", size, "xenon", directory]);
      return new HostDisk(directory, image, "memory");
    } catch (error) {
      await removeDisk(directory).catch(() => {});
      throw error;
    }
  }

  /** Makes everything written so far durable. */
  async sync(): Promise<void> {
    await must(["sync", "-f", this.directory]);
  }

  /** Discards unsynced data and fails all further reads and writes. */
  async losePower(): Promise<void> {
    if (this.kind !== "ext4") return;
    // EXT4_IOC_SHUTDOWN without a last flush of the journal, see the kernel's fs/ext4/ioctl.c.
    const program = 'open my $f, "<", $ARGV[0] or die $!;' +
      'my $how = pack("L", 2); ioctl($f, 0x8004587D, $how) or die $!';
    await must(["perl", "-e", program, this.directory]);
  }

  /** Copies the disk into a file, for `mountAgain`. Writes wait meanwhile. */
  async saveSnapshot(path: string): Promise<void> {
    if (this.kind !== "ext4") throw new Error("A snapshot of a disk needs loop devices");
    await using _frozen = await this.freeze();
    await copyImage(this.#image, path);
  }

  /** Remounts the disk, as a boot does, or reverts it to `snapshot`. No process may be using it. */
  async mountAgain(snapshot?: string): Promise<void> {
    if (this.kind !== "ext4") return;
    await unmount(this.directory);
    // A mount namespace of another test may have a copy of the mount. Removing the mount point ends it.
    Deno.removeSync(this.directory);
    Deno.mkdirSync(this.directory, { mode: 0o700 });
    // A host with its own mounts releases its disk shortly after its last process exits.
    await waitFor(
      async () => await must(["losetup", "-j", this.#image]) === "",
      `${this.directory} is still in use`,
    );
    if (snapshot !== undefined) await copyImage(snapshot, this.#image);
    // Exit code 1 means that errors were corrected, such as the one recorded by `turnReadOnly`.
    const checked = await run(["e2fsck", "-p", this.#image], { deadlineMs: commandMs });
    if (checked.ended.how !== "exit" || checked.ended.code > 1) {
      throw new Error(`Cannot repair the disk ${this.directory}: ${checked.stdoutTail}`);
    }
    await must(this.#mounting());
  }

  /** Simulates a device error, after which the kernel makes the file system read-only. */
  async turnReadOnly(): Promise<void> {
    const device = (await must(["findmnt", "-n", "-o", "SOURCE", this.directory])).trim();
    const name = device.replace(/^.*\//, "");
    Deno.writeTextFileSync(`/sys/fs/ext4/${name}/trigger_fs_error`, "1");
  }

  /** Blocks writes until the result is disposed of, as a snapshot backup does. */
  async freeze(): Promise<AsyncDisposable> {
    await must(["fsfreeze", "-f", this.directory]);
    const thaw = () => must(["fsfreeze", "-u", this.directory]).then(() => {});
    return { [Symbol.asyncDispose]: thaw };
  }

  /** Leaves no byte free. */
  async fill(): Promise<void> {
    const endsAt = performance.now() + fullMs;
    // Also take the space that servers free meanwhile.
    for (let part = 0; performance.now() < endsAt; part++) {
      const free = await this.#freeBytes();
      if (free === 0) return;
      const ballast = `${this.directory}/ballast${part}`;
      await run(["fallocate", "-l", String(free), ballast], { deadlineMs: commandMs });
      const rest = ["dd", "if=/dev/zero", `of=${ballast}-rest`, "bs=4096", "status=none"];
      await run(rest, { deadlineMs: commandMs });
    }
  }

  /** Frees the space that `fill` took. */
  empty(): void {
    for (const { name } of [...Deno.readDirSync(this.directory)]) {
      if (name.startsWith("ballast")) Deno.removeSync(`${this.directory}/${name}`);
    }
  }

  async #freeBytes(): Promise<number> {
    return Number((await must(["df", "--output=avail", "-B1", this.directory])).split("\n")[1]);
  }

  #mounting(): readonly string[] {
    return ["mount", "-o", "loop,errors=remount-ro", this.#image, this.directory];
  }
}

async function copyImage(from: string, to: string): Promise<void> {
  const result = await run(["cp", "--sparse=always", from, to], { deadlineMs: copyMs });
  if (!succeeded(result)) throw new Error(`Cannot copy ${from}: ${describeResult(result)}`);
}

/** Prefers memory, because syncs on one shared disk would dominate all timings. */
async function imageFor(directory: string, megabytes: number): Promise<string> {
  const { inMemory, beside } = imagesOf(directory);
  // Not every machine has this directory.
  const free = await freeBytes(memoryDirectory).catch(() => 0);
  const needed = Math.max(plentyBytes, 4 * megabytes * 2 ** 20);
  return Math.min(free, Deno.systemMemoryInfo().available) >= needed ? inMemory : beside;
}
