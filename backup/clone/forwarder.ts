/** Forwards TCP connections from a loopback port to one server, for a client that cannot name an IPv6 address. */
import { connect, createServer, type Socket } from "node:net";
import { once } from "node:events";

/** Listens until it is disposed, which also closes every connection. */
export async function forward(to: { readonly host: string; readonly port: number }) {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ ...to, noDelay: true });
    for (const [from, other] of [[client, upstream], [upstream, client]] as const) {
      sockets.add(from);
      from.on("error", () => other.destroy());
      from.on("close", () => sockets.delete(from));
      from.pipe(other);
    }
  });
  const host = "127.0.0.1";
  await once(server.listen(0, host), "listening");
  const { port } = server.address() as { readonly port: number };
  return {
    address: { host, port },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
