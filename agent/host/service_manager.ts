/**
 * The sd_notify(3) protocol for a systemd service of Type=notify, without libsystemd. The agent
 * process sends the datagrams itself, because the unit accepts them only from its main process.
 */

import { run } from "../../lib/process.ts";

export interface ServiceManager {
  /** Sends one `NAME=value`. False if it was not delivered. */
  send(assignment: string): boolean;
  /** The watchdog timeout, after which systemd kills the service; null without a watchdog. */
  readonly watchdogMs: number | null;
}

/** The timeout for systemctl, during which the agent keeps leading. */
const systemctlMs = 5_000;
const unixSocket = 1;
const datagramClosedOnExec = 0o2000002;
/** MSG_DONTWAIT and MSG_NOSIGNAL, so that the agent never blocks on the socket. */
const atOnce = 0x4040;

/**
 * The service manager that started this process, or null. Child processes do not inherit its
 * variables.
 */
export function findServiceManager(): ServiceManager | null {
  const path = Deno.env.get("NOTIFY_SOCKET") ?? "";
  const [watchdogMicros, watchdogPid] = ["WATCHDOG_USEC", "WATCHDOG_PID"]
    .map((name) => Number(Deno.env.get(name) ?? Number.NaN));
  for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) Deno.env.delete(name);
  if (!/^[/@]./.test(path)) return null;
  const ours = Number.isNaN(watchdogPid) || watchdogPid === Deno.pid;
  const watchdogMs = Number(watchdogMicros) / 1000;
  return {
    send: (assignment) => sendDatagram(path, assignment),
    watchdogMs: ours && watchdogMs > 0 ? watchdogMs : null,
  };
}

/** What systemd does after it has stopped the agent. */
export interface StopPlan {
  readonly serverStays: boolean;
  readonly restarts: boolean;
}

/** Reads systemd's job queue. A timeout counts as a shutdown of the host. */
export async function readStopPlan(serverUnit: string | null): Promise<StopPlan> {
  const systemctl = (...args: string[]) =>
    run(["systemctl", ...args], { deadlineMs: systemctlMs, termMs: 0 });
  const [system, jobs, cgroups] = await Promise.all([
    systemctl("is-system-running"),
    systemctl("list-jobs", "--no-legend", "--full"),
    Deno.readTextFile("/proc/self/cgroup").catch(() => ""),
  ]);
  const hostStops = system.ended.how === "timeout" || system.stdoutTail.trim() === "stopping";
  if (hostStops) return { serverStays: false, restarts: false };
  return stopPlanOf(jobs.stdoutTail, { cgroups, serverUnit });
}

/** Each line of `jobs` has an ID, a unit, a type and a state. `cgroups` names the agent's unit. */
export function stopPlanOf(
  jobs: string,
  { cgroups, serverUnit }: { readonly cgroups: string; readonly serverUnit: string | null },
): StopPlan {
  const rows = jobs.split("\n").map((line) => line.trim().split(/\s+/));
  const jobOf = (unit = "") => rows.find((row) => row[1] === unit)?.[2];
  const serverJob = jobOf(serverUnit?.replace(/(\.service)?$/, ".service"));
  return {
    serverStays: serverJob !== "stop" && serverJob !== "restart",
    restarts: jobOf(/[^/\n]+\.service$/m.exec(cgroups)?.[0]) === "restart",
  };
}

/** Uses libc, because Deno supports Unix datagram sockets only behind an unstable flag. */
function sendDatagram(path: string, text: string): boolean {
  const library = Deno.dlopen("libc.so.6", {
    socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
    sendto: { parameters: ["i32", "buffer", "usize", "i32", "buffer", "u32"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
  });
  const { socket, sendto, close } = library.symbols;
  const address = addressOf(path);
  const bytes = new TextEncoder().encode(text);
  const handle = socket(unixSocket, datagramClosedOnExec, 0);
  try {
    const sent = sendto(handle, bytes, BigInt(bytes.length), atOnce, address, address.length);
    return Number(sent) === bytes.length;
  } finally {
    close(handle);
    library.close();
  }
}

/**
 * `struct sockaddr_un`: the family in host byte order, then the path. A leading `@` marks an
 * abstract name.
 */
function addressOf(path: string): Uint8Array<ArrayBuffer> {
  const name = new TextEncoder().encode(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
  const address = new Uint8Array(2 + name.length);
  new Uint16Array(address.buffer, 0, 1)[0] = unixSocket;
  address.set(name, 2);
  return address;
}
