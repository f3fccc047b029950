/** Lists the TCP addresses on which programs of this host listen. */
import { Buffer } from "node:buffer";
import { endianness } from "node:os";
import type { Endpoint } from "../../../config/endpoint.ts";

/**
 * A line of /proc/net/tcp in the state LISTEN: `0: 0100007F:0CEA 00000000:0000 0A` is
 * 127.0.0.1:3306.
 */
const listening = /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) \S+ 0A /gm;
/** Such a line in any other state. */
const connected = /^ *\d+: \S+ \S+ (?!0A)\w\w /m;
const mappedIpv4 = "00000000000000000000ffff";

export async function readListeners(): Promise<readonly Endpoint[]> {
  const tables = await Promise.all(["/proc/net/tcp", "/proc/net/tcp6"].map(readStart));
  return [...tables.join("\n").matchAll(listening)]
    .map(([, host = "", port = ""]) => ({ host: addressOf(host), port: parseInt(port, 16) }));
}

/** The listeners come first, so the connections are not read. */
async function readStart(path: string): Promise<string> {
  let text = "";
  try {
    for await (const chunk of (await Deno.open(path)).readable) {
      text += new TextDecoder().decode(chunk);
      if (connected.test(text)) break;
    }
  } catch (error) {
    // The kernel may have no IPv6.
    if (!(error instanceof Deno.errors.NotFound && path.endsWith("6"))) throw error;
  }
  return text;
}

/** The kernel prints each four bytes as a number. */
function addressOf(numbers: string): string {
  const bytes = Buffer.from(numbers, "hex");
  if (endianness() === "LE") bytes.swap32();
  const digits = bytes.toString("hex");
  if (bytes.length === 4 || digits.startsWith(mappedIpv4)) return bytes.subarray(-4).join(".");
  return digits.replace(/(.{4})(?!$)/g, "$1:");
}
