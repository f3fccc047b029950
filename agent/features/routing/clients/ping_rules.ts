/**
 * The nftables rules that hold the pings of application sessions.
 *
 * The rules only drop packets that the server has not received, and only for a limited time. The
 * client's kernel repeats such a packet, so one that merely looks like a ping is delayed, and no
 * connection is reset. The rules have their own table, and their sets expire in the kernel.
 */
import type { ClientSession, SessionTls } from "../../../../mysql/operations/client_sessions.ts";
import { isIpv4, isIpv6, parseEndpoint, unmapped } from "../../../config/endpoint.ts";
import type { Command, Instruction } from "../vip/vip_commands.ts";

/** Longer than the longest drain, and than closing the sessions after it. */
export const pingHoldMs = 5_000;

/** The payload of a TCP segment that consists of a ping. */
interface Ping {
  /** Its first bytes, in hexadecimal. */
  readonly prefix: string;
  readonly bytes: number;
}

/** COM_PING. The compressed protocol adds a header, so its pings pass. */
const plain: Ping = { prefix: "010000000e", bytes: 5 };
const recordHeaderBytes = 5;
/** The lengths of a TCP header in words: without options, and with timestamps. */
const tcpHeaderWords = [5, 8];
const families = {
  ip: { type: "ipv4_addr", headerBytes: 20 },
  ip6: { type: "ipv6_addr", headerBytes: 40 },
} as const;

/**
 * With TLS, only the length shows a ping. It depends on the session: a ping in TLS 1.2 is as long as
 * "COMMIT;" in TLS 1.3. The other commands of one byte, such as COM_QUIT, match too.
 */
function pingOf({ tls }: ClientSession): Ping | null {
  if (tls === null) return plain;
  const overhead = recordOverhead(tls);
  if (overhead === null) return null;
  const length = overhead + plain.bytes;
  const prefix = `170303${length.toString(16).padStart(4, "0")}`;
  return { prefix, bytes: recordHeaderBytes + length };
}

/** The bytes that encryption adds. Null for a block cipher, whose padding hides the length. */
function recordOverhead({ cipher, isJava }: SessionTls): number | null {
  // With any cipher, a valid statement is longer than a ping in TLS 1.3.
  if (cipher === "") return 17;
  // Java pads each record of TLS 1.3 with 16 bytes.
  if (/^TLS_(?!.*CCM_8)/.test(cipher)) return isJava ? 33 : 17;
  if (cipher.includes("GCM")) return 24;
  return cipher.includes("CHACHA20") ? 16 : null;
}

export function hasAddress({ host }: ClientSession): boolean {
  return isIpv4(unmapped(host)) || isIpv6(host);
}

/** Lists the connections to the server, for the sessions that MySQL shows with a host name. */
export function peersCommand(serverPort: number): Command {
  const filter = ["state", "established", "sport", "=", `:${serverPort}`];
  return ["ss", "--no-header", "--numeric", "--tcp", ...filter];
}

/**
 * The application sessions, with the addresses from the output of `peersCommand` in place of names.
 * A name is omitted unless its port identifies the connection.
 */
export function clientsOf(
  sessions: readonly ClientSession[],
  listing: string,
): readonly ClientSession[] {
  const known = new Set(sessions.filter(hasAddress).map(keyOf));
  const peers = peersIn(listing).filter((peer) => !known.has(keyOf(peer)));
  const byPort = Map.groupBy(peers, ({ port }) => port);
  return sessions.filter(({ isApplication }) => isApplication).flatMap((session) => {
    const [peer, another] = hasAddress(session) ? [session] : byPort.get(session.port) ?? [];
    return peer && !another ? [{ ...session, host: unmapped(peer.host) }] : [];
  });
}

/** The clients that are not among the peers in the output of `ss`. */
export function notListed(
  clients: readonly ClientSession[],
  listing: string,
): readonly ClientSession[] {
  const listed = new Set(peersIn(listing).map(keyOf));
  return clients.filter((client) => !listed.has(keyOf(client)));
}

function peersIn(listing: string) {
  return listing.split("\n")
    .flatMap((line) => parseEndpoint(line.trim().split(/\s+/).at(-1) ?? "") ?? []);
}

function keyOf({ host, port }: Pick<ClientSession, "host" | "port">): string {
  return `${unmapped(host)} ${port}`;
}

/** Replaces the rules of an earlier switchover. Notes the ports whose ping is held. */
export function holdCommand(serverPort: number, clients: readonly ClientSession[]): Instruction {
  const table = tableOf(serverPort);
  const expiry = `timeout ${pingHoldMs / 1000}s`;
  const entries = clients.flatMap((client) => {
    const family = isIpv4(client.host) ? "ip" as const : "ip6" as const;
    const element = `${client.host} . ${client.port}`;
    const ping = pingOf(client);
    return ping === null ? [] : [{ ping, family, element }];
  });
  const sets: string[] = [];
  const rules: string[] = [];
  for (const [name, group] of Map.groupBy(entries, (one) => `${one.family}_${one.ping.bytes}`)) {
    const { family, ping: { prefix, bytes } } = group[0]!;
    const { type, headerBytes } = families[family];
    const elements = [...new Set(group.map(({ element }) => element))].join(", ");
    const kind = `type ${type} . inet_service; flags timeout; ${expiry}`;
    sets.push(`set ${name} { ${kind}; elements = { ${elements} }; }`);
    for (const words of tcpHeaderWords) {
      const length = headerBytes + 4 * words + bytes;
      const payload = `@th,${32 * words},${4 * prefix.length} 0x${prefix}`;
      rules.push(
        `meta length ${length} tcp dport ${serverPort} tcp doff ${words} ${payload} ` +
          `${family} saddr . tcp sport @${name} tcp sport != @released ` +
          "add @waiting { tcp sport } drop",
      );
    }
  }
  const stdin = `table ${table}
delete table ${table}
table ${table} {
  set waiting { type inet_service; flags dynamic, timeout; ${expiry}; }
  set released { type inet_service; flags timeout; ${expiry}; }
  ${sets.join("\n  ")}
  chain pings {
    type filter hook input priority 0; policy accept;
    ${rules.join("\n    ")}
  }
}
`;
  return { command: ["nft", "-f", "-"], stdin };
}

/** Changes nothing, and fails if nftables, the kernel or the privileges do not permit the rules. */
export function testCommand(): Instruction {
  const client = { id: 0, host: "192.0.2.1", port: 1, isApplication: true, tls: null };
  return { ...holdCommand(1, [client]), command: ["nft", "--check", "-f", "-"] };
}

export function waitingCommand(serverPort: number): Command {
  return ["nft", "--numeric", "list", "set", ...tableOf(serverPort).split(" "), "waiting"];
}

/** The client ports in the output of `waitingCommand`. */
export function parseWaiting(listing: string): ReadonlySet<number> {
  const elements = listing.split("elements")[1] ?? "";
  return new Set([...elements.matchAll(/[{,]\s+(\d+)/g)].map(([, port]) => Number(port)));
}

/** Lets the packets from these client ports pass. */
export function releaseCommand(serverPort: number, ports: readonly number[]): Instruction {
  const stdin = `add element ${tableOf(serverPort)} released { ${ports.join(", ")} }\n`;
  return { command: ["nft", "-f", "-"], stdin };
}

export function removeCommand(serverPort: number): Command {
  return ["nft", "delete", "table", ...tableOf(serverPort).split(" ")];
}

/** One table per port, because a host may serve several clusters. */
function tableOf(serverPort: number): string {
  return `inet xenon_drain_${serverPort}`;
}
