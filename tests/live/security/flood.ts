/** Generates unauthenticated traffic for an agent that the test has started on loopback. */
import type { Random } from "../../sim/random.ts";

const encoder = new TextEncoder();
const paths = [
  "/metrics",
  "/status",
  "/primary",
  "/replica",
  "/leader",
  "/health",
  "/rpc",
  "/",
  "/api/v1/cluster",
];
const methods = ["GET", "GET", "GET", "GET", "HEAD", "POST", "OPTIONS", "DELETE"];
const bodies = ["", "{}", "null", '{"jsonrpc":"2.0","method":"mysql.kill"}', "[".repeat(500)];

/** A well-formed request with random contents, after which the connection stays open. */
export function generatedRequest(random: Random): string {
  const hex = (digits: number) =>
    Array.from({ length: digits }, () => random.below(16).toString(16)).join("");
  const path = random.chance(0.2) ? `/${hex(random.below(80))}?%zz` : random.pick(paths);
  const method = path === "/rpc" ? "POST" : random.pick(methods);
  const body = method === "POST" ? random.pick(bodies) : "";
  const headers = [
    `content-length: ${body.length}`,
    ...random.chance(0.5) ? [`xenon-nonce: ${hex(32)}`, `xenon-mac: ${hex(64)}`] : [],
    ...random.chance(0.2) ? [`xenon-time: ${hex(9)}`, `authorization: Bearer ${hex(40)}`] : [],
  ];
  return `${method} ${path} HTTP/1.1\r\n${headers.join("\r\n")}\r\n\r\n${body}`;
}

/** Input that ends its connection. */
export function malformedRequest(random: Random): string {
  const valid = generatedRequest(random);
  const at = random.below(valid.length);
  return random.pick([
    valid.slice(0, at),
    `${valid.slice(0, at)}\0${valid.slice(at)}`,
    "\x16\x03\x01\x00\x05hello",
    `GET / HTTP/1.1\r\nx: ${"a".repeat(20_000)}\r\n\r\n`,
    "POST /rpc HTTP/1.1\r\ncontent-length: 99999999\r\n\r\n{",
    `POST /rpc HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\n${"1\r\n[\r\n".repeat(500)}zz`,
    "CONNECT /status HTTP/1.1\r\n\r\n",
    "GET /status HTTP/1.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n",
  ]);
}

export function connectTo(agent: string): Promise<Deno.TcpConn> {
  return Deno.connect({ hostname: "127.0.0.1", port: Number(agent.split(":").at(-1)) });
}

/** Sends the requests on a new connection without waiting, and returns the number of replies. */
export async function pipeline(agent: string, requests: readonly string[]): Promise<number> {
  using connection = await connectTo(agent);
  const bytes = encoder.encode(requests.join(""));
  const buffer = new Uint8Array(65_536);
  const decoder = new TextDecoder();
  let replies = 0;
  try {
    for (let sent = 0; sent < bytes.length;) sent += await connection.write(bytes.subarray(sent));
    await connection.closeWrite();
    for (let tail = "", length; (length = await connection.read(buffer)) !== null;) {
      const text = tail + decoder.decode(buffer.subarray(0, length));
      replies += text.split("HTTP/1.1 ").length - 1;
      tail = text.slice(-8);
    }
  } catch (error) {
    // The agent resets a connection that exceeds a limit.
    const { ConnectionReset, BrokenPipe, NotConnected } = Deno.errors;
    const reset = [ConnectionReset, BrokenPipe, NotConnected].some((kind) => error instanceof kind);
    if (!reset) throw error;
  }
  return replies;
}

/** Resident memory of a process. */
export function residentMegabytes(pid: number): number {
  return Number(/VmRSS:\s*(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]) / 1024;
}
