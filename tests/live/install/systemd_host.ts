/**
 * A host whose first process is a real systemd. It has its own namespaces and control group, and an
 * overlay that leaves the underlying system unchanged.
 *
 *     await using host = await SystemdHost.open("/", null);
 *     await host.must("systemctl start mysql");
 */
import { nullOnTimeout, waitFor } from "../../../sandbox/wait.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { within } from "../../../lib/real_clock.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { newRunName } from "../../lab/hosts/cleanup.ts";
import { whyMissing, whyNoNamespaces } from "../../programs.ts";

const commandMs = 600_000;
const goneMs = 30_000;

/** The address of a single host, on an unconnected interface. */
export const address = "10.99.0.1";

/** What a host of a network keeps from one boot to the next. */
export interface Machine {
  readonly name: string;
  /** The name of its network namespace. */
  readonly namespace: string;
  /** The directory that receives its changes to the system. */
  readonly disk: string;
  /** The directory that all hosts mount at /backup/xenon. */
  readonly shared: string;
}

/** $1 is the control group, and the other arguments are the command. */
const inGroup = 'echo $$ >"$1/cgroup.procs" && shift && exec "$@"';
const unshare =
  "unshare --cgroup --mount --uts --ipc --pid --fork --kill-child --propagation private";

/** Gives a single host a disk and an interface. */
const singleHostSteps = `set -e
mount -t tmpfs tmpfs "$1"
ip link set lo up
ip link add eth0 type veth peer name eth1
ip address add ${address}/24 dev eth0
ip link set eth0 up
ip link set eth1 up
`;

/**
 * $1 is a directory for its files, $2 the system root, $3 an optional directory whose usr is overlaid
 * on the system's, $4 the host name, $5 the unit to start and $6 an optional shared directory.
 */
const firstSteps = `set -e
cd "$1"
mkdir -p upper work usr work-usr root
mount -t overlay overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" root
[ -z "$3" ] || mount -t overlay overlay \
  -o "lowerdir=$3/usr:$2/usr,upperdir=$1/usr,workdir=$1/work-usr" root/usr
cd root
mkdir -p proc sys dev run tmp .old
[ -z "$6" ] || mount --bind --mkdir "$6" backup/xenon
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm
for one in null zero full random urandom tty; do touch dev/$one; mount --bind /dev/$one dev/$one; done
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
for fd in 0:stdin 1:stdout 2:stderr; do ln -s "fd/\${fd%:*}" "dev/\${fd#*:}"; done
# Only the network's kernel settings are the host's own.
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
cat proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id proc/sys/kernel/random/boot_id
hostname "$4"
echo "$4" >etc/hostname
pivot_root . .old
exec chroot . sh -ec 'umount -l /.old
exec env -i container=laboratory PATH=/usr/sbin:/usr/bin:/sbin:/bin \\
  /lib/systemd/systemd --unit="$0" --log-target=journal --show-status=no' "$5"`;

/** Why this machine cannot run such a host; null if it can. */
export function whyNoSystemd(): string | null {
  const missing = whyNoNamespaces() ?? whyMissing("systemctl", "systemd") ??
    whyMissing("ip", "iproute2") ?? whyMissing("logrotate");
  if (missing !== null) return missing;
  if (controlGroups() === null) return "cgroup v2 is not mounted here";
  const systems = Deno.readTextFileSync("/proc/filesystems");
  return /\boverlay$/m.test(systems) ? null : "this kernel has no overlay file systems";
}

function controlGroups(): string | null {
  const mounts = Deno.readTextFileSync("/proc/mounts");
  return /^\S+ (\S+) cgroup2 /m.exec(mounts)?.[1] ?? null;
}

export class SystemdHost implements AsyncDisposable {
  readonly #directory: TemporaryDirectory;
  readonly #group: string;
  readonly #boot: Deno.ChildProcess;
  #first = 0;

  private constructor(directory: TemporaryDirectory, group: string, boot: Deno.ChildProcess) {
    this.#directory = directory;
    this.#group = group;
    this.#boot = boot;
  }

  /** Boots the system in a directory, with programs that were unpacked elsewhere. */
  static async open(
    system: string,
    unpacked: string | null,
    machine?: Machine,
  ): Promise<SystemdHost> {
    const directory = new TemporaryDirectory();
    const group = `${controlGroups()}/${newRunName()}-systemd`;
    Deno.mkdirSync(group);
    // A single host may run on this machine's own system, whose enabled services must not start.
    const [network, steps, unit] = machine === undefined
      ? [["unshare", "--net"], singleHostSteps + firstSteps, "basic.target"]
      : [["nsenter", `--net=/run/netns/${machine.namespace}`], firstSteps, "multi-user.target"];
    const { disk, name, shared } = machine ?? { disk: directory.path, name: "db1", shared: "" };
    const boot = ["sh", "-c", steps, "sh", disk, system, unpacked ?? "", name, unit, shared];
    const args = ["-c", inGroup, "sh", group, ...network, ...unshare.split(" "), ...boot];
    const output = { stdin: "null", stdout: "inherit", stderr: "inherit" } as const;
    const host = new SystemdHost(
      directory,
      group,
      new Deno.Command("sh", { args, ...output }).spawn(),
    );
    const state = await nullOnTimeout(waitFor(() => host.#look()));
    if (state === true) return host;
    await host[Symbol.asyncDispose]();
    throw new Error(`systemd does not come up on "${system}"`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.#boot.kill("SIGKILL");
    } catch {
      // It has already exited.
    }
    await this.#boot.status;
    // A control group can be removed once its last process has exited.
    await waitFor(async () => {
      const words = ["find", this.#group, "-depth", "-type", "d", "-exec", "rmdir", "{}", ";"];
      await run(words, { deadlineMs: goneMs });
      return succeeded(await run(["test", "!", "-e", this.#group], { deadlineMs: goneMs }));
    });
    this.#directory[Symbol.dispose]();
  }

  /** Stops all units in order, and waits until systemd has exited. */
  async shutDown(): Promise<void> {
    // The shutdown may end the command before it returns.
    await this.run("systemctl --no-block poweroff");
    await within(commandMs, this.#boot.status, () => new Error("the host does not shut down"));
  }

  /** Wraps a command to run as root on this host. */
  command(command: readonly string[]): readonly string[] {
    const spaces = ["--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--root", "--wd"];
    const env = [
      "env",
      "-i",
      "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
      "HOME=/root",
      "LC_ALL=C.UTF-8",
    ];
    return ["nsenter", `--target=${this.#first}`, ...spaces, "--", ...env, ...command];
  }

  /** Runs a shell command as root on this host. */
  run(line: string): Promise<ProcessResult> {
    return run(this.command(["sh", "-c", line]), { deadlineMs: commandMs });
  }

  /** Like `run`, but the command must succeed. Returns its output. */
  async must(line: string): Promise<string> {
    const result = await this.run(line);
    if (succeeded(result)) return result.stdoutTail.trim();
    throw new Error(`${line}: ${describeResult(result)}\n${result.stdoutTail}${result.stderrTail}`);
  }

  /** The path of a file as seen from outside the host. */
  path(path: string): string {
    return `/proc/${this.#first}/root${path}`;
  }

  /** Waits until the first process has become systemd and responds. */
  async #look(): Promise<true | null> {
    const children = `/proc/${this.#boot.pid}/task/${this.#boot.pid}/children`;
    const first = Number((await Deno.readTextFile(children).catch(() => "")).trim());
    if (first === 0) return null;
    this.#first = first;
    const name = await Deno.readTextFile(`/proc/${first}/comm`).catch(() => "");
    if (name.trim() !== "systemd") return null;
    return succeeded(await this.run("systemctl is-active basic.target")) || null;
  }
}
