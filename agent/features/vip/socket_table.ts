/**
 * Asks the kernel for the connections of an address, with the sock_diag(7) interface that ss(8) uses.
 * The holder needs this list twice a second, and starting a process costs far more than the request.
 */
import { Buffer } from "node:buffer";
import { unmapped } from "../../base/config/endpoint.ts";
import { type ClientConnection, connectionsMax } from "../../base/schemas/node.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const AF_NETLINK = 16;
const SOCK_DGRAM = 2;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const NETLINK_SOCK_DIAG = 4;
const NLMSG_DONE = 3;
const NLM_F_REQUEST = 0x1;
const NLM_F_DUMP = 0x300;
/** Covers both address families, because IPv4 clients may be connected to an IPv6 socket. */
const TCPDIAG_GETSOCK = 18;
const INET_DIAG_REQ_BYTECODE = 1;
const INET_DIAG_BC_S_COND = 7;
const TCP_ESTABLISHED = 1;
const TCP_FIN_WAIT1 = 4;
const INET6_ADDRSTRLEN = 46;

/** The size of `struct nlmsghdr`. Its numbers are little-endian on every platform of Deno. */
const headerBytes = 16;
/** Offsets in `struct inet_diag_msg`. */
const offsets = { family: 0, serverPort: 4, clientPort: 6, server: 8, client: 24 };
const addressBytes = 16;
/** The kernel sends no longer datagram. */
const replyBytes = 32_768;

const functions = {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  write: { parameters: ["i32", "buffer", "usize"], result: "isize" },
  read: { parameters: ["i32", "buffer", "usize"], result: "isize" },
  close: { parameters: ["i32"], result: "i32" },
  inet_pton: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
  inet_ntop: { parameters: ["i32", "buffer", "buffer", "u32"], result: "pointer" },
} as const;

export class SocketTable implements Disposable {
  readonly #library = Deno.dlopen("libc.so.6", functions);
  readonly #request: Buffer<ArrayBuffer>;
  readonly #reply = Buffer.alloc(replyBytes);
  #usable: boolean;

  /** Throws if libc cannot be loaded. */
  constructor(address: string) {
    const family = address.includes(":") ? AF_INET6 : AF_INET;
    const bytes = new Uint8Array(family === AF_INET ? 4 : addressBytes);
    const text = Buffer.from(`${address}\0`);
    this.#usable = this.#library.symbols.inet_pton(family, text, bytes) === 1;
    this.#request = requestFor(family, bytes);
  }

  /** The connections that a client on another host may still consider open; null on failure. */
  read(): ClientConnection[] | null {
    if (!this.#usable) return null;
    const { socket, write, close } = this.#library.symbols;
    const handle = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (handle < 0) return null;
    try {
      const written = write(handle, this.#request, BigInt(this.#request.length));
      return written < 0 ? null : this.#receive(handle);
    } finally {
      close(handle);
    }
  }

  [Symbol.dispose](): void {
    this.#usable = false;
    this.#library.close();
  }

  /** Never waits, because the kernel prepares each datagram during the previous system call. */
  #receive(handle: number): ClientConnection[] | null {
    const reply = this.#reply;
    const connections: ClientConnection[] = [];
    const hosts = new Map<string, string | null>();
    while (connections.length < connectionsMax) {
      const length = Number(this.#library.symbols.read(handle, reply, BigInt(replyBytes)));
      if (length <= 0) return null;
      for (let start = 0; start < length; start += reply.readUInt32LE(start)) {
        const type = reply.readUInt16LE(start + 4);
        const body = start + headerBytes;
        if (type === NLMSG_DONE && reply.readInt32LE(body) === 0) return connections;
        if (type !== TCPDIAG_GETSOCK) {
          // A kernel without the tcp_diag module would run modprobe for each request.
          this.#usable = false;
          return null;
        }
        const key = reply.toString(
          "latin1",
          body + offsets.server,
          body + offsets.client + addressBytes,
        );
        if (!hosts.has(key)) hosts.set(key, this.#remoteHost(body));
        const host = hosts.get(key);
        if (!host || connections.length === connectionsMax) continue;
        const clientPort = reply.readUInt16BE(body + offsets.clientPort);
        connections.push([host, clientPort, reply.readUInt16BE(body + offsets.serverPort)]);
      }
    }
    return connections;
  }

  /** The client's address in the message at this offset; null for a client on this host. */
  #remoteHost(body: number): string | null {
    const addressAt = (start: number) => this.#reply.subarray(start, start + addressBytes);
    const client = addressAt(body + offsets.client);
    if (client.equals(addressAt(body + offsets.server))) return null;
    const family = this.#reply.readUInt8(body + offsets.family);
    const text = Buffer.alloc(INET6_ADDRSTRLEN);
    this.#library.symbols.inet_ntop(family, client, text, text.length);
    return unmapped(text.toString("latin1", 0, text.indexOf(0)));
  }
}

/** `struct nlmsghdr`, `struct inet_diag_req` with the wanted states, and the filter. */
function requestFor(family: number, address: Uint8Array): Buffer<ArrayBuffer> {
  const query = Buffer.alloc(60);
  query.writeUInt32LE(1 << TCP_ESTABLISHED | 1 << TCP_FIN_WAIT1, 52);
  const request = Buffer.concat([Buffer.alloc(headerBytes), query, sourceFilter(family, address)]);
  request.writeUInt32LE(request.length, 0);
  request.writeUInt16LE(TCPDIAG_GETSOCK, 4);
  request.writeUInt16LE(NLM_F_REQUEST | NLM_F_DUMP, 6);
  return request;
}

/** Selects the sockets with this local address, so that other connections of the host cost little. */
function sourceFilter(family: number, address: Uint8Array): Buffer {
  const anyPort = [0xff, 0xff, 0xff, 0xff];
  // struct inet_diag_hostcond
  const condition = [family, 8 * address.length, 0, 0, ...anyPort, ...address];
  // struct inet_diag_bc_op: a jump to the end accepts the socket, and one beyond it rejects it.
  const end = 4 + condition.length;
  const program = [INET_DIAG_BC_S_COND, end, end + 4, 0, ...condition];
  // struct nlattr
  return Buffer.from([4 + program.length, 0, INET_DIAG_REQ_BYTECODE, 0, ...program]);
}
