/**
 * Upgrades of MySQL's Debian packages. Their scripts stop the unit, may run a temporary server in the
 * data directory, and do not start a disabled unit again. RPM packages only restart the unit.
 */
import { run } from "../../lib/process.ts";
import { packageServerOf } from "./choose_process.ts";
import { greetsClients } from "./greeting.ts";
import { argumentsOf } from "./server_process.ts";

const serverPackages = ["mysql*-server*", "percona-server-server*"];
/** A command line such as `/usr/bin/apt-get upgrade`. */
const packageManager = /(^|\/)(dpkg|apt|apt-get|aptitude|unattended-upgrades?)( |$)/;
const queryMs = 10_000;

/** Whether apt or dpkg is running, and has begun but not finished installing a server package. */
export async function isPackageUpgrading(): Promise<boolean> {
  if (!isDpkgLocked()) return false;
  const query = ["dpkg-query", "--show", "--showformat=${Status}\n", ...serverPackages];
  // The exit code is 1 if any pattern has no match.
  const { stdoutTail } = await run(query, { deadlineMs: queryMs });
  return /^(install|hold) \S+ (half-installed|unpacked|half-configured)$/m.test(stdoutTail);
}

/**
 * Reads the kernel's list, because taking the lock needs root and could make apt fail. On an overlay file
 * system the list may have another inode number, so the usual holders are also recognized by name.
 */
function isDpkgLocked(): boolean {
  try {
    const { ino } = Deno.statSync("/var/lib/dpkg/lock-frontend");
    const locks = Deno.readTextFileSync("/proc/locks");
    const holders = new Set(locks.matchAll(/ WRITE (\d+) /g).map(([, pid]) => Number(pid)));
    return locks.includes(`:${ino} `) ||
      holders.values().some((pid) => packageManager.test(argumentsOf(pid).slice(0, 2).join(" ")));
  } catch {
    // This system has no dpkg.
    return false;
  }
}

/**
 * Whether the process is a package script's server that will never exit, because super_read_only has
 * refused a statement of its init file.
 */
export async function isPackageServerStuck(pid: number): Promise<boolean> {
  const server = packageServerOf(argumentsOf(pid));
  return server !== null && server.hasInitFile && await greetsClients(server.socket);
}
