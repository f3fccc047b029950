/**
 * COM_BINLOG_DUMP for a session that reads no events. The driver's own command cannot encode a file
 * name, and registers the session as a replica.
 */
import { Buffer } from "node:buffer";
import type { Duplex } from "node:stream";
import type { QueryError } from "mysql2";

type NativeSocket = Duplex & { readonly _handle?: { readStop(): void } | null };

const comBinlogDump = 0x12;
const firstEventOffset = 4;
/** A dump with server ID 0 would stop at the end of the log. */
const serverId = 2 ** 32 - 1;
const errorPacket = 0xff;

/** Takes the stream of an idle connection from the driver. Calls `done` at the first reply. */
export function sendUnreadDump(
  { stream, socket }: { readonly stream: Duplex; readonly socket: NativeSocket },
  file: string,
  done: (error: QueryError | null) => void,
): void {
  const packet = Buffer.concat([Buffer.alloc(15), Buffer.from(file)]);
  packet.writeUIntLE(packet.length - 4, 0, 3);
  packet.writeUInt8(comBinlogDump, 4);
  packet.writeUInt32LE(firstEventOffset, 5);
  packet.writeUInt32LE(serverId, 11);
  stream.removeAllListeners("data").once("data", (reply: Buffer) => {
    stream.pause();
    // Deno keeps reading a paused TLS stream into memory.
    socket._handle?.readStop();
    done(reply[4] === errorPacket && reply.length >= 13 ? errorOf(reply) : null);
  }).write(packet);
}

function errorOf(reply: Buffer): QueryError {
  const details = { errno: reply.readUInt16LE(5), sqlState: reply.toString("ascii", 8, 13) };
  const error = new Error(reply.toString("utf8", 13));
  return Object.assign(error, details, { code: `ER_${details.errno}`, fatal: false });
}
