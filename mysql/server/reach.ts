/** Checks whether a server accepts connections, without logging in. */
import { isExhaustion } from "../../lib/errno.ts";

/**
 * Connects and disconnects. False if refused, unreachable or timed out, but not if this process could
 * not try. The server counts this toward max_connect_errors, so it must not be called often.
 */
export async function takesConnections(
  server: { readonly host: string; readonly port: number } | { readonly path: string },
  deadlineMs: number,
): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(deadlineMs);
    using connection = "path" in server
      ? await Deno.connect({ transport: "unix", path: server.path })
      : await connectTcp({ hostname: server.host, port: server.port }, signal);
    void connection;
    return true;
  } catch (error) {
    return isExhaustion(error);
  }
}

/**
 * Deno.connect leaks its socket if the abort arrives in the same event loop turn as the connection,
 * which is common after a stall. The abort is therefore relayed one turn later.
 */
export async function connectTcp(
  address: Deno.ConnectOptions,
  signal: AbortSignal,
): Promise<Deno.TcpConn> {
  const late = new AbortController();
  const relay = () => setImmediate(() => late.abort(signal.reason));
  signal.throwIfAborted();
  signal.addEventListener("abort", relay, { once: true });
  try {
    const connection = await Deno.connect({ ...address, signal: late.signal });
    if (signal.aborted) connection.close();
    signal.throwIfAborted();
    return connection;
  } finally {
    signal.removeEventListener("abort", relay);
  }
}
