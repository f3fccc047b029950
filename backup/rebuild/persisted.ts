/**
 * The file of persisted settings (mysqld-auto.cnf) for the first start on a copy: closed, and without
 * replication, so that a server that systemd starts is as quiet as one that we start. Pure.
 */
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { has } from "../../mysql/capabilities.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { parseVersion, type Version } from "../../mysql/version.ts";

/** Values as SET PERSIST writes them; entries without a user or a time are not read by the server. */
interface Entry {
  readonly Value: string;
  readonly Metadata: { readonly Host: string; readonly User: string; readonly Timestamp: number };
}

type Entries = Readonly<Record<string, Entry>>;
type Document = Readonly<Record<string, unknown>>;

/**
 * The text of the new file, from the one the old server had: what an operator persisted there stays.
 * Null where the version reads no such file: then the command line or my.cnf must do.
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
  const quiet: Entries = skip === undefined ? {} : { [skip]: on };
  const closed: Entries = { super_read_only: on };
  const kept = parse(before);
  // Later servers read the first form too, and turn it into theirs at the next SET PERSIST.
  const isFirst = kept === null
    ? !has(version, "mysqld-auto.cnf of form 2")
    : kept["Version"] === 1;
  return JSON.stringify(isFirst ? firstForm(kept, quiet, closed) : secondForm(kept, quiet, closed));
}

/** Why a server of this version would take writes at its first start on a copy; null when it would not. */
export function whyWritable(text: string, here: ServerVariables): string | null {
  const read = parseVersion(text);
  const closed = /^(ON|TRUE|1)$/i.test(here.get("super_read_only") ?? "");
  if (!read.ok || has(read.version, "SET PERSIST") || closed) return null;
  return `MySQL ${read.version.text} would take writes as soon as it is started on the copy: write ` +
    "super_read_only = ON and skip_slave_start into the option file of this host's server";
}

function firstForm(kept: Document | null, quiet: Entries, closed: Entries): Document {
  const server = part(kept, "mysql_server");
  const fixed = "mysql_server_static_options";
  const fixedSettings = { ...part(server, fixed), ...quiet };
  return {
    Version: 1,
    mysql_server: {
      ...server,
      ...closed,
      ...Object.keys(fixedSettings).length === 0 ? {} : { [fixed]: fixedSettings },
    },
  };
}

function secondForm(kept: Document | null, quiet: Entries, closed: Entries): Document {
  return {
    ...kept,
    Version: 2,
    mysql_static_variables: { ...part(kept, "mysql_static_variables"), ...quiet },
    mysql_dynamic_variables: { ...part(kept, "mysql_dynamic_variables"), ...closed },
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
    // A damaged file would keep the server from starting; what it held is in the old data.
    return null;
  }
}
