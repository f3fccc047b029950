/**
 * A typical production host: its own network, process, mount and host name namespaces, /etc and
 * /var on its own disk, and MySQL at the paths of Debian's package. It can boot and lose power. Its
 * processes see no other host.
 */
import { program } from "../checkout.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { AgentProcess } from "../../../sandbox/agent_process.ts";
import { type ProcessResult, run } from "../../../lib/process.ts";
import type { Host } from "./network.ts";
import type { HostDisk } from "./disk.ts";
import { must } from "./cleanup.ts";
import {
  hostsFile,
  type NamedHost,
  packagedFiles,
  systemctlScript,
  unitScript,
} from "./packaged_files.ts";

/** The host's first process: $1 is its disk, $2 its name, $3 the directories that form its /usr. */
const bootScript = `set -e
hostname "$2"
mount -t overlay overlay -o "lowerdir=$3" /usr
mount --bind "$1/etc" /etc
mount --bind "$1/var" /var
mount --bind "$1/boot_id" /proc/sys/kernel/random/boot_id
awk '$2 ~ "^/tmp/xenon-.*disk$" { print $2 }' /proc/mounts | xargs -r umount -l
mount -t tmpfs tmpfs /run
cd /
touch /run/booted
sleep infinity & while :; do wait; done`;

export interface PackagedHostOptions {
  readonly host: Host;
  readonly disk: HostDisk;
  readonly name: string;
  /** Where packaging/fetch_mysql.sh unpacked MySQL; null if it is installed on the machine. */
  readonly unpacked: string | null;
  readonly others: readonly NamedHost[];
}

export class PackagedHost {
  readonly host: Host;
  readonly name: string;
  readonly disk: HostDisk;
  readonly #options: PackagedHostOptions;
  /** The process that owns the host's namespaces; its child is the host's first process. */
  #boot: AgentProcess | null = null;

  constructor(options: PackagedHostOptions) {
    this.#options = options;
    this.host = options.host;
    this.name = options.name;
    this.disk = options.disk;
  }

  /** Installs the system and the MySQL package, without data. */
  async install(): Promise<void> {
    const { others, name, host } = this.#options;
    const { directory } = this.disk;
    for (
      const path of ["etc", "var/lib/mysql", "var/log/mysql", "var/cache", "usr/bin", "usr/lib"]
    ) {
      Deno.mkdirSync(`${directory}/${path}`, { recursive: true });
    }
    await must(["cp", "-a", "/etc/.", `${directory}/etc/`]);
    await must(["rm", "-rf", `${directory}/etc/mysql`, `${directory}/etc/my.cnf`]);
    await must(["rm", "-f", `${directory}/etc/resolv.conf`, `${directory}/etc/hosts`]);
    Deno.symlinkSync("/run", `${directory}/var/run`);
    this.write("/etc/hostname", `${name}\n`);
    this.write("/etc/hosts", hostsFile({ name, address: host.address }, others));
    // A DNS server address at which lookups fail immediately.
    this.write("/etc/resolv.conf", "nameserver 127.0.0.53\n");
    this.write(
      "/etc/nsswitch.conf",
      "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\n",
    );
    for (const [path, text] of Object.entries(packagedFiles)) this.write(path, text);
    this.write("/usr/bin/systemctl", systemctlScript, 0o755);
    this.write("/usr/lib/mysql-unit", unitScript, 0o755);
    const xenon = `#!/bin/sh\nexec '${program.join("' '")}' "$@"\n`;
    this.write("/usr/local/bin/xenon", xenon, 0o755);
    await this.boot();
    await this.must(["sh", "-c", furnish]);
  }

  /** The path of a file on the host's disk, as seen from outside the host. */
  path(path: string): string {
    return `${this.disk.directory}${path}`;
  }

  write(path: string, text: string, mode = 0o644): void {
    const file = this.path(path);
    Deno.mkdirSync(file.replace(/\/[^/]*$/, ""), { recursive: true });
    Deno.writeTextFileSync(file, text, { mode });
  }

  /** Boots the host without starting any service. */
  async boot(): Promise<void> {
    const { directory } = this.disk;
    const { unpacked, name } = this.#options;
    Deno.writeTextFileSync(`${directory}/boot_id`, `${crypto.randomUUID()}\n`);
    const layers = [`${directory}/usr`, ...(unpacked === null ? [] : [`${unpacked}/usr`]), "/usr"];
    const own = ["--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"];
    const first = ["sh", "-c", bootScript, "sh", directory, name, layers.join(":")];
    const outputFile = `${directory}/console`;
    this.#boot = await AgentProcess.start(this.host.command(["unshare", ...own, ...first]), {
      outputFile,
    });
    // Checked from outside: a command that entered the namespaces too early would become the first
    // process, and its exit would end the host.
    await waitFor(
      () => Deno.stat(this.inside("/run/booted")).catch(() => null),
      () => `${name} does not boot: ${Deno.readTextFileSync(outputFile)}`,
    );
  }

  /** Wraps a command to run as root in this host. */
  command(command: readonly string[]): readonly string[] {
    if (this.#boot === null) throw new Error(`${this.name} is off`);
    const { pid } = this.#boot;
    const spaces = ["--mount", "--uts", "--ipc", "--net", `--pid=/proc/${pid}/ns/pid_for_children`];
    return ["nsenter", `--target=${pid}`, ...spaces, "--", ...command];
  }

  run(
    command: readonly string[],
    options: { readonly deadlineMs: number; readonly stdin?: string },
  ): Promise<ProcessResult> {
    return run(this.command(command), options);
  }

  must(command: readonly string[], stdin?: string): Promise<string> {
    return must(this.command(command), stdin);
  }

  /** The pids, as the test sees them, of this host's processes with a matching command line. */
  async processes(words: RegExp): Promise<readonly number[]> {
    return (await this.host.pids()).filter((pid) => {
      const line = wordsOf(pid);
      return !line.startsWith("nsenter ") && words.test(line);
    });
  }

  /** The path of a socket or other file under /run, as seen from outside the host. */
  inside(path: string): string {
    return `/proc/${this.#boot?.pid}/root${path}`;
  }
}

/** What the package's installation does besides unpacking files. */
export const furnish = `set -e
getent group mysql >/dev/null || echo 'mysql:x:990:' >>/etc/group
getent passwd mysql >/dev/null ||
  echo 'mysql:x:990:990:MySQL Server:/nonexistent:/bin/false' >>/etc/passwd
mkdir -p /var/lib/mysql-files /var/lib/mysql-keyring
touch /var/log/mysql/error.log
chown -R mysql:mysql /var/lib/mysql /var/lib/mysql-files /var/lib/mysql-keyring
chmod 700 /var/lib/mysql /var/lib/mysql-files /var/lib/mysql-keyring
chown -R mysql:adm /var/log/mysql
chmod 750 /var/log/mysql
chmod 640 /var/log/mysql/error.log`;

function wordsOf(pid: number): string {
  try {
    return Deno.readTextFileSync(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
  } catch {
    // The process has exited meanwhile.
    return "";
  }
}

/** Where packaging/fetch_mysql.sh unpacked a server; null for one that is installed. */
export function unpackedBeside(mysqld: string): string | null {
  if (mysqld === "/usr/sbin/mysqld") return null;
  const directory = mysqld.replace(/\/bin\/mysqld$/, "/prefix");
  if (Deno.statSync(`${directory}/usr/sbin/mysqld`).isFile) return directory;
  throw new Error(`Cannot install "${mysqld}" on a host`);
}

/** Why this machine cannot run such hosts; null if it can. */
export async function whyNoPackagedHosts(): Promise<string | null> {
  if (/^\/(etc|run|usr|var)\//.test(import.meta.dirname ?? "")) {
    return "the checkout is below /etc, /run, /usr or /var, which the hosts replace";
  }
  const systems = await Deno.readTextFile("/proc/filesystems").catch(() => "");
  return /\boverlay$/m.test(systems) ? null : "this kernel has no overlay file systems";
}
