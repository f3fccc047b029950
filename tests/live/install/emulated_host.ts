/**
 * A Debian host with its own kernel, in QEMU. AppArmor enforces the profile that Debian's mysql-server
 * installs. The host takes the place of a namespace in a test network, through a tap device, and
 * runs commands by ssh. The xenon package is installed.
 *
 *     await using hosts = await DebianHosts.open(1);
 *     await using host = await EmulatedHost.open(hosts.network.client);
 */
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../../../lib/process.ts";
import { type Host, hostInterface } from "../../lab/hosts/network.ts";
import { whyMissing } from "../../programs.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { outputOf, whyNoDebianHosts } from "./debian_hosts.ts";

const checkout = new URL("../../../", import.meta.url).pathname;
const packages =
  "mysql-server,zstd,linux-image-cloud-amd64,initramfs-tools,udev,apparmor,openssh-server";
/** In the emulator, a job with several starts of mysqld takes minutes. */
const commandMs = 1_800_000;
const bootMs = 900_000;

/** Writes disk.img and an ssh key to $2, from the system ($1), the address ($3) and the package ($4). */
const prepareDisk = `set -e
cd "$2"
ssh-keygen -q -t ed25519 -N '' -f key
mkdir layers
mount -t tmpfs tmpfs layers
cd layers
mkdir upper work root
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
cd root
install -D -m 600 "$2/key.pub" root/.ssh/authorized_keys
# Installing the package and filling the runtime's code cache are 15 times faster outside the emulator.
cp "$4" root/xenon.deb
unshare --mount-proc=proc --root=. sh -ec 'unset TMPDIR; dpkg -i /root/xenon.deb; /usr/bin/xenon --version'
echo 'UsePAM no' >etc/ssh/sshd_config.d/quick.conf
echo confined >etc/hostname
printf '127.0.0.1 localhost\\n127.0.1.1 confined\\n' >etc/hosts
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
for unit in timers.target getty.target ldconfig.service systemd-udev-trigger.service systemd-logind.service; do
  ln -s /dev/null etc/systemd/system/$unit
done
touch etc/.updated var/.updated
# Each switch between processes empties the emulator's caches.
echo 'w- /sys/kernel/debug/sched/base_slice_ns - - - - 30000000' >etc/tmpfiles.d/slice.conf
# Compiling the profiles of programs that are not installed would take minutes.
find etc/apparmor.d -maxdepth 1 -type f ! -name usr.sbin.mysqld -delete
printf '[mysqld]\\ninnodb_redo_log_capacity = 32M\\n' >etc/mysql/conf.d/small.cnf
rm var/lib/mysql/auto.cnf
# systemd-networkd would wait for udev.
mkdir -p etc/systemd/system/ssh.service.d
printf '[Service]\\nExecStartPre=\\nExecStartPre=ip address replace %s/24 dev eth0\\nExecStartPre=ip link set eth0 up\\n' \\
  "$3" >etc/systemd/system/ssh.service.d/address.conf
mke2fs -q -t ext4 -d . "$2/disk.img" 12G`;

/** Turns a namespace into a bridge between its interface and a tap device. */
const connectTap = `set -e
ip address flush dev ${hostInterface}
ip tuntap add tap0 mode tap
ip link add br0 up type bridge
ip link set tap0 master br0 up
ip link set ${hostInterface} master br0`;

/** Why this machine cannot run such a host; null if it can. */
export function whyNoEmulatedHost(): string | null {
  return whyNoDebianHosts() ?? whyMissing("qemu-system-x86_64", "qemu-system-x86") ??
    whyMissing("ssh", "openssh-client") ??
    (Deno.build.arch === "x86_64" ? null : "the emulated host needs an x86-64 machine");
}

export class EmulatedHost implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly #directory = this.#resources.use(new TemporaryDirectory());

  private constructor(readonly address: string) {}

  /** Returns once MySQL runs. The first call on a machine downloads the system into `.cache`. */
  static async open(link: Host, deb = `${checkout}dist/xenon.deb`): Promise<EmulatedHost> {
    const system = await outputOf([`${checkout}packaging/clean_root.sh`, "unstable", packages]);
    await using onFailure = new AsyncDisposableStack();
    const host = onFailure.use(new EmulatedHost(link.address));
    const { path } = host.#directory;
    const values = [system, path, link.address, deb];
    await outputOf(["unshare", "--mount", "sh", "-c", prepareDisk, "sh", ...values]);
    await outputOf(link.command(["sh", "-c", connectTap]));
    const [program = "", ...args] = link.command(emulatorCommand(system, path));
    host.#resources.use(new Deno.Command(program, { args, stdin: "null" }).spawn());
    const console = () => Deno.readTextFile(`${path}/console.log`);
    await waitFor(async () => succeeded(await host.run("true")), console, bootMs);
    await host.must("systemctl start mysql");
    onFailure.move();
    return host;
  }

  /** Opens a shell as root, or runs the command that is appended. */
  get ssh(): readonly string[] {
    const options = [
      "BatchMode=yes",
      "ConnectTimeout=60",
      "KexAlgorithms=curve25519-sha256",
      "LogLevel=ERROR",
      "StrictHostKeyChecking=accept-new",
      `UserKnownHostsFile=${this.#directory.path}/known_hosts`,
      `IdentityFile=${this.#directory.path}/key`,
    ];
    return ["ssh", "-Fnone", ...options.map((option) => `-o${option}`), `root@${this.address}`];
  }

  /** Runs shell commands as root in /root, until one fails. */
  run(commands: string): Promise<ProcessResult> {
    return run([...this.ssh, `set -e\n${commands}`], { deadlineMs: commandMs });
  }

  /** Like `run`, but the commands must succeed. Returns their output. */
  async must(commands: string): Promise<string> {
    const result = await this.run(commands);
    if (succeeded(result)) return result.stdoutTail.trim();
    const output = result.stdoutTail + result.stderrTail;
    throw new Error(`${describeResult({ ...result, command: [commands] })}\n${output}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

function emulatorCommand(system: string, directory: string): readonly string[] {
  const options = {
    // Some virtual machines have a /dev/kvm that opens, but cannot boot a kernel.
    accel: "tcg",
    // The emulation of later vector instructions is slow.
    cpu: "Westmere",
    // A second CPU would add memory barriers to the translated code.
    smp: "1",
    m: "3G",
    kernel: `${system}/vmlinuz`,
    initrd: `${system}/initrd.img`,
    // Fixed addresses let processes share translated code, and coarse timers save interrupts.
    append: "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 " +
      "mitigations=off norandmaps tsc=reliable init_on_alloc=0 highres=off",
    drive: `file=${directory}/disk.img,format=raw,if=virtio,cache=unsafe`,
    nic: "tap,ifname=tap0,script=no,downscript=no,model=virtio-net-pci",
    display: "none",
    serial: `file:${directory}/console.log`,
  };
  const words = Object.entries(options).flatMap(([name, value]) => [`-${name}`, value]);
  return ["qemu-system-x86_64", "-nodefaults", ...words];
}
