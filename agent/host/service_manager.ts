/**
 * What systemd hears of a service of Type=notify: the protocol of sd_notify(3), without its library. One
 * datagram a word, sent by this process itself, as the unit listens to nobody else.
 */

import { run } from "../../lib/process.ts";

export interface ServiceManager {
  /** Says one `NAME=value`. False when it did not arrive. */
  tell(word: string): boolean;
  /** It kills a service that it has not heard for so long; null where it does not. */
  readonly patienceMs: number | null;
}

/** Of a hand-over, so much may be spent on that question. */
const askMs = 1_000;
const unixSocket = 1;
const datagramClosedOnExec = 0o2000002;
/** MSG_DONTWAIT and MSG_NOSIGNAL: an agent waits for nobody who does not listen. */
const atOnce = 0x4040;

/** The one that started this process; null where there is none. Commands of ours do not inherit it. */
export function findServiceManager(): ServiceManager | null {
  const path = Deno.env.get("NOTIFY_SOCKET") ?? "";
  const [watchdogMicros, watchdogPid] = ["WATCHDOG_USEC", "WATCHDOG_PID"]
    .map((name) => Number(Deno.env.get(name) ?? Number.NaN));
  for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) Deno.env.delete(name);
  if (!/^[/@]./.test(path)) return null;
  const ours = Number.isNaN(watchdogPid) || watchdogPid === Deno.pid;
  const patienceMs = Number(watchdogMicros) / 1000;
  return {
    tell: (word) => sendDatagram(path, word),
    patienceMs: ours && patienceMs > 0 ? patienceMs : null,
  };
}

/** Is the host going down? Then systemd stops the server next. One that does not answer in time may be at it. */
export async function isHostStopping(): Promise<boolean> {
  const result = await run(["systemctl", "is-system-running"], { deadlineMs: askMs, termMs: 0 });
  return result.ended.how === "timeout" || result.stdoutTail.trim() === "stopping";
}

/** Deno has no datagrams on sockets of this kind but behind a flag, so the C library sends them. */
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

/** `struct sockaddr_un`: the family in the host's order, then the path. An `@` begins an abstract name. */
function addressOf(path: string): Uint8Array<ArrayBuffer> {
  const name = new TextEncoder().encode(path.startsWith("@") ? `\0${path.slice(1)}` : `${path}\0`);
  const address = new Uint8Array(2 + name.length);
  new Uint16Array(address.buffer, 0, 1)[0] = unixSocket;
  address.set(name, 2);
  return address;
}
