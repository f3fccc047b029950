/** Whether a server takes connections at all, from here. */

/**
 * Opens a connection to a server and closes it at once. False when it is refused, unreachable or silent
 * for `deadlineMs`. The server counts it among the aborted connections of this host (max_connect_errors),
 * so it is nothing to be done all the time.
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
  } catch {
    // Refused, unreachable or silent: all the same here.
    return false;
  }
}

/**
 * Deno.connect leaks its socket if the abort comes in the same turn of the event loop as the connection,
 * which a stalled process meets often. So it gets the abort after that turn.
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
