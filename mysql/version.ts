/** Parses and compares MySQL versions, and rejects unsupported servers. */
import { type Query, text } from "./sql/rows.ts";

export interface Version {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** The whole text, such as "8.0.36-28". */
  readonly text: string;
}

/** A version, or why the server cannot be managed. */
export type VersionRead =
  | { readonly ok: true; readonly version: Version }
  | { readonly ok: false; readonly reason: string };

/** The first release with both WAIT_FOR_EXECUTED_GTID_SET and super_read_only. */
const oldest = [5, 7, 9] as const;

/** Parses `@@version` or the output of `mysqld --version`. Rejects MariaDB and old servers. */
export function parseVersion(text: string): VersionRead {
  const shown = text.trim().slice(0, 80);
  if (/mariadb/i.test(text)) {
    return refuse(
      `"${shown}" is MariaDB, whose GTIDs are incompatible: MySQL 5.7, 8.x or 9.x is required`,
    );
  }
  const match = /(?:^|\bVer )(\d+)\.(\d+)\.(\d+)/.exec(text.trim());
  if (match === null) return refuse(`"${shown}" is not a MySQL version`);
  const version: Version = {
    major: Number(match[1]),
    minor: Number(match[2]),
    patch: Number(match[3]),
    text: text.trim().slice(0, match.index + 80),
  };
  if (!atLeast(version, ...oldest)) {
    return refuse(`MySQL "${shown}" is too old: ${oldest.join(".")} or newer is needed`);
  }
  return { ok: true, version };
}

/** @throws {SyntaxError} if xenon does not support this server. */
export function requireVersion(text: string): Version {
  const read = parseVersion(text);
  if (!read.ok) throw new SyntaxError(`Cannot manage server: ${read.reason}`);
  return read.version;
}

/** Asks a server for its version; see `requireVersion`. */
export async function readVersion(query: Query): Promise<Version> {
  const [row = {}] = await query("SELECT @@version AS version");
  return requireVersion(text(row, "version"));
}

/** Whether the version is this one or newer. */
export function atLeast(version: Version, ...wanted: readonly [number, number, number]): boolean {
  const [major, minor, patch] = wanted;
  if (version.major !== major) return version.major > major;
  if (version.minor !== minor) return version.minor > minor;
  return version.patch >= patch;
}

function refuse(reason: string): VersionRead {
  return { ok: false, reason };
}
