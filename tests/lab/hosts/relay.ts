/**
 * A TCP relay that delays all data, for kernels that cannot delay packets:
 *
 *     deno run -A relay.ts DELAY_MS PORT=HOST:PORT...
 *
 * A host's nftables rules redirect its connections here; see `delayRules`.
 */

/** One relay port and its destination. */
export interface Way {
  readonly port: number;
  readonly toHost: string;
  readonly toPort: number;
}

/** The group of a relay whose own connections must not be redirected. */
export const relayGroup = 4321;

/** Rules for `nft -f` that redirect a host's connections through the relay. */
export function delayRules(relay: string, ways: readonly Way[], isLocal: boolean): string {
  const others = isLocal ? `meta skgid != ${relayGroup} ` : "";
  const rules = ways.map(({ port, toHost, toPort }) =>
    `    ${others}ip daddr ${toHost} tcp dport ${toPort} dnat to ${relay}:${port}`
  );
  // Reset existing connections, which would otherwise bypass the relay.
  const ends = ways.map(({ toHost, toPort }) =>
    `    ${others}ip daddr ${toHost} tcp dport ${toPort} reject with tcp reset`
  );
  return [
    "table ip delay {",
    "  chain turn { type nat hook output priority -100;",
    ...rules,
    "  }",
    "  chain end { type filter hook output priority 0;",
    ...ends,
    "  }",
    "}",
    "",
  ].join("\n");
}

/** The relay's command-line arguments for these routes. */
export function relayWords(delayMs: number, ways: readonly Way[]): readonly string[] {
  return [
    String(delayMs),
    ...ways.map(({ port, toHost, toPort }) => `${port}=${toHost}:${toPort}`),
  ];
}

if (import.meta.main) serve(Deno.args);

function serve([delayMs, ...words]: readonly string[]): void {
  for (const word of words) {
    const [, port, hostname = "", toPort] = /^(\d+)=(.+):(\d+)$/.exec(word) ?? [];
    const listener = Deno.listen({ hostname: "0.0.0.0", port: Number(port) });
    accept(listener, { hostname, port: Number(toPort), delayMs: Number(delayMs) });
  }
}

async function accept(
  listener: Deno.TcpListener,
  to: { readonly hostname: string; readonly port: number; readonly delayMs: number },
): Promise<void> {
  for await (const near of listener) {
    Deno.connect({ hostname: to.hostname, port: to.port }).then((far) => {
      for (const connection of [near, far]) connection.setNoDelay(true);
      handOn(near, far, to.delayMs);
      handOn(far, near, to.delayMs);
    }, () => near.close());
  }
}

/** Forwards each chunk after the delay, preserving order. */
async function handOn(from: Deno.Conn, to: Deno.Conn, delayMs: number): Promise<void> {
  const buffer = new Uint8Array(65_536);
  let last: Promise<unknown> = Promise.resolve();
  try {
    while (true) {
      const length = await from.read(buffer);
      const piece = length === null ? null : buffer.slice(0, length);
      const due = new Promise((resolve) => setTimeout(resolve, delayMs));
      last = Promise.all([last, due]).then(() => piece === null ? end(to) : writeAll(to, piece));
      last.catch(() => {});
      if (piece === null) return;
    }
  } catch {
    // One side has closed. The other side sees that after the same delay.
    setTimeout(() => end(to), delayMs);
  }
}

async function writeAll(to: Deno.Conn, piece: Uint8Array): Promise<void> {
  for (let done = 0; done < piece.length;) done += await to.write(piece.subarray(done));
}

function end(connection: Deno.Conn): void {
  try {
    connection.close();
  } catch {
    // The other direction closed it already.
  }
}
