/**
 * The sd_notify(3) protocol for a systemd service of Type=notify, without libsystemd. The agent
 * process sends the datagrams itself, because the unit accepts them only from its main process.
 */

import { run } from "../../lib/process.ts";

export interface ServiceManager {
  /** Sends one `NAME=value`. False if it was not delivered. */
  tell(assignment: string): boolean;
  /** The watchdog timeout, after which systemd kills the service; null without a watchdog. */
  readonly patienceMs: number | null;
}

/** The timeout for systemctl, which delays a switchover. */
const systemctlMs = 1_000;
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
  const patienceMs = Number(watchdogMicros) / 1000;
  return {
    tell: (assignment) => sendDatagram(path, assignment),
    patienceMs: ours && patienceMs > 0 ? patienceMs : null,
  };
}

/**
 * Whether the host is shutting down, so that systemd stops MySQL next. A timeout counts as a
 * shutdown.
 */
export async function isHostStopping(): Promise<boolean> {
  const result = await run(["systemctl", "is-system-running"], {
    deadlineMs: systemctlMs,
    termMs: 0,
  });
  return result.ended.how === "timeout" || result.stdoutTail.trim() === "stopping";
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
