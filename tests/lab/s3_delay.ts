/**
 * A program that relays TCP connections on loopback with a delay, for kernels without netem.
 * Arguments: its port, the target's port, the round-trip time in ms, and the window in bytes.
 *
 * As in TCP, a new connection takes one round trip, and the unacknowledged data is limited. It has
 * no slow start, loss or bandwidth limit.
 */
import { pause } from "../../lib/real_clock.ts";

const hostname = "127.0.0.1";
const [port = 0, targetPort = 0, roundTripMs = 0, windowBytes = 0] = Deno.args.map(Number);

for await (const client of Deno.listen({ hostname, port })) relay(client).catch(() => {});

async function relay(accepted: Deno.TcpConn): Promise<void> {
  using client = accepted;
  await pause(roundTripMs);
  using target = await Deno.connect({ hostname, port: targetPort });
  await Promise.all([forward(client, target), forward(target, client)]);
}

async function forward(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
  to.setNoDelay(true);
  const buffer = new Uint8Array(windowBytes / 16);
  const unacknowledged: { readonly bytes: number; readonly sent: Promise<number> }[] = [];
  let inFlight = 0;
  let sent = Promise.resolve(0);
  for (let bytes; (bytes = await from.read(buffer)) !== null;) {
    const data = buffer.slice(0, bytes);
    const dueAt = performance.now() + roundTripMs / 2;
    sent = sent.then(() => deliver(to, data, dueAt));
    // The wait for the acknowledgement, or for the end, reports the error.
    sent.catch(() => {});
    unacknowledged.push({ bytes, sent });
    for (inFlight += bytes; inFlight > windowBytes;) {
      const oldest = unacknowledged.shift()!;
      await until(await oldest.sent + roundTripMs / 2);
      inFlight -= oldest.bytes;
    }
  }
  await sent;
  await to.closeWrite();
}

/** Returns the time of the delivery. */
async function deliver(to: Deno.TcpConn, data: Uint8Array, dueAt: number): Promise<number> {
  await until(dueAt);
  for (let at = 0; at < data.length;) at += await to.write(data.subarray(at));
  return performance.now();
}

async function until(at: number): Promise<void> {
  if (at > performance.now()) await pause(at - performance.now());
}
