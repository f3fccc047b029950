/** Reads the address on which a server listens. */

import { type Query, text } from "../sql/rows.ts";
import { has } from "../capabilities.ts";
import { quoteString } from "../sql/quote.ts";
import { parseVersion } from "../version.ts";

/** The server's network settings, and the option files that set them. */
export interface ListenAddress {
  readonly port: number;
  readonly bindAddress: string;
  readonly skipNetworking: boolean;
  /** skip_name_resolve is ON, so no login waits for DNS. */
  readonly skipsNames?: boolean;
  /** Option file paths by variable name; absent if no file sets it. */
  readonly files: Readonly<Record<string, string>>;
}

const settings = ["bind_address", "port", "skip_networking"];

/** `ask` runs one query. */
export async function readListenAddress(ask: Query): Promise<ListenAddress> {
  const [row = {}] = await ask(
    "SELECT @@GLOBAL.port AS port, @@GLOBAL.bind_address AS bind_address, " +
      "@@GLOBAL.skip_networking AS skip_networking, " +
      "@@GLOBAL.skip_name_resolve AS skip_name_resolve, @@version AS version",
  );
  const read = parseVersion(text(row, "version", ""));
  const knowsFiles = read.ok && has(read.version, "the table variables_info");
  return {
    port: Number(text(row, "port")),
    bindAddress: text(row, "bind_address", ""),
    skipNetworking: Number(text(row, "skip_networking")) === 1,
    ...text(row, "skip_name_resolve", "") === "1" && { skipsNames: true },
    files: knowsFiles ? await filesOf(ask) : {},
  };
}

async function filesOf(ask: Query): Promise<Readonly<Record<string, string>>> {
  const names = settings.map(quoteString).join(", ");
  const sql = "SELECT VARIABLE_NAME AS name, VARIABLE_PATH AS path " +
    `FROM performance_schema.variables_info WHERE VARIABLE_NAME IN (${names})`;
  try {
    const rows = (await ask(sql)).map((row) => [text(row, "name"), text(row, "path", "")]);
    return Object.fromEntries(rows.filter(([, path]) => path !== ""));
  } catch {
    // The path only makes the advice more specific.
    return {};
  }
}
