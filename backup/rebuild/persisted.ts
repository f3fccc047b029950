/**
 * Builds mysqld-auto.cnf for the first start on copied data. It sets super_read_only and skips the
 * replica start, so that the server is safe even if systemd starts it instead of the agent.
 */
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { has } from "../../mysql/capabilities.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { parseVersion, type Version } from "../../mysql/version.ts";

/** An entry as SET PERSIST writes it. The server ignores entries without a user or a timestamp. */
interface Entry {
  readonly Value: string;
  readonly Metadata: { readonly Host: string; readonly User: string; readonly Timestamp: number };
}

type Entries = Readonly<Record<string, Entry>>;
type Document = Readonly<Record<string, unknown>>;

/**
 * The new file's text. Settings that an operator persisted in the old file (`before`) are kept.
 * Null if the version has no SET PERSIST; the command line or my.cnf must then set both options.
 */
export function persistedSettings(
  before: string | null,
  { version, timestampMs }: { readonly version: Version; readonly timestampMs: number },
): string | null {
  if (!has(version, "SET PERSIST")) return null;
  const on: Entry = {
    Value: "ON",
    Metadata: { Host: "localhost", User: "xenon", Timestamp: timestampMs * 1_000 },
  };
  const skip = dialectOf(version).variables.skipReplicaStart;
  const skipStart: Entries = skip === undefined ? {} : { [skip]: on };
  const readOnly: Entries = { super_read_only: on };
  const kept = parse(before);
  // Newer servers also read format 1, and convert it at the next SET PERSIST.
  const isFirst = kept === null ? !has(version, "mysqld-auto.cnf format 2") : kept["Version"] === 1;
  return JSON.stringify(
    isFirst ? firstForm(kept, skipStart, readOnly) : secondForm(kept, skipStart, readOnly),
  );
}

/** A message if a server of this version would be writable at its first start on copied data. */
export function whyWritable(text: string, here: ServerVariables): string | null {
  const read = parseVersion(text);
  const readOnly = /^(ON|TRUE|1)$/i.test(here.get("super_read_only") ?? "");
  if (!read.ok || has(read.version, "SET PERSIST") || readOnly) return null;
  return `MySQL ${read.version.text} would accept writes as soon as it starts on the new data: add ` +
    "super_read_only = ON and skip_slave_start to the option file on this host";
}

function firstForm(kept: Document | null, skipStart: Entries, readOnly: Entries): Document {
  const server = part(kept, "mysql_server");
  const fixed = "mysql_server_static_options";
  const fixedSettings = { ...part(server, fixed), ...skipStart };
  return {
    Version: 1,
    mysql_server: {
      ...server,
      ...readOnly,
      ...Object.keys(fixedSettings).length === 0 ? {} : { [fixed]: fixedSettings },
    },
  };
}

function secondForm(kept: Document | null, skipStart: Entries, readOnly: Entries): Document {
  return {
    ...kept,
    Version: 2,
    mysql_static_variables: { ...part(kept, "mysql_static_variables"), ...skipStart },
    mysql_dynamic_variables: { ...part(kept, "mysql_dynamic_variables"), ...readOnly },
  };
}

function part(document: Document | null, name: string): Document {
  const found = document?.[name];
  return typeof found === "object" && found !== null ? found as Document : {};
}

function parse(text: string | null): Document | null {
  try {
    const document = JSON.parse(text ?? "null");
    return document?.Version === 1 || document?.Version === 2 ? document : null;
  } catch {
    // A damaged file would prevent startup. The original remains with the old data.
    return null;
  }
}
