/** The TCP connections of the virtual IP, as ss(8) lists them and as agents exchange them. */
import * as v from "valibot";
import { parseEndpoint, unmapped } from "../../base/config/endpoint.ts";

/** Keeps a list within the size limit of an RPC request. */
export const connectionsMax = 10_000;

const port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));

export type ClientConnection = [clientAddress: string, clientPort: number, serverPort: number];

export const connectionsParams = v.object({
  connections: v.pipe(
    v.array(v.tuple([v.pipe(v.string(), v.ip()), port, port])),
    v.maxLength(connectionsMax),
  ),
});

/** Each line ends with the local and the remote address. Omits clients on this host. */
export function parseConnections(listing: string): ClientConnection[] {
  return listing.split("\n").flatMap((line): ClientConnection[] => {
    const [server, client] = line.trim().split(/\s+/).slice(-2).map(parseEndpoint);
    if (!server || !client || server.host === client.host) return [];
    return [[unmapped(client.host), client.port, server.port]];
  }).slice(0, connectionsMax);
}
