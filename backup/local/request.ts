/** Requests, options and checkpoints of local backups and restores. */
import * as v from "valibot";
import type { BackupFacts } from "./backup_files.ts";
import type { Retention } from "./directory.ts";
import { copyChoices, type CopyLimits, type CopyMethod } from "../physical/copy_method.ts";
import type { FixedSettings } from "../physical/fixed_settings.ts";
import type { Host } from "../job/ports.ts";
import type { Directories } from "../files/directories.ts";
import type { Started } from "../physical/start_once.ts";
import type { TemporaryServerOptions } from "../temporary/server.ts";

const pathLengthMax = 4_096;
const nameLengthMax = 300;
const path = v.pipe(v.string(), v.maxLength(pathLengthMax), v.check(isPlainPath));

const requestSchema = v.object({
  /** The backup directory. */
  to: path,
  /** The donor's agent; null for automatic selection. */
  from: v.nullable(v.pipe(v.string(), v.maxLength(nameLengthMax))),
  method: v.picklist(copyChoices),
});

/** The unfinished directory, the only thing that is removed after an agent restart. */
const checkpointSchema = v.object({ part: path });

export type BackupRequest = Readonly<v.InferOutput<typeof requestSchema>>;

export interface BackupOptions {
  readonly host: Pick<
    Host,
    | "self"
    | "cluster"
    | "variables"
    | "dataBytes"
    | "fixedSettings"
    | "inventory"
    | "donorTables"
    | "checkPages"
  >;
  readonly directories: Directories;
  /** In the order in which "auto" tries them. */
  readonly methods: readonly CopyMethod[];
  /** Verifies that a server starts on the copy; see backup/physical/start_once.ts. Adds the keyring that the copy needs. */
  readonly startOnce: (
    copy: Pick<TemporaryServerOptions, "dataDirectory" | "owner" | "workDirectory" | "signal"> & {
      /** Of the donor; null if its agent does not report them. */
      readonly settings: FixedSettings | null;
    },
  ) => Promise<Started & { readonly hasKeys?: boolean }>;
  /** True if the backup will be encrypted as a whole, so that it may hold the keys of encrypted tablespaces. */
  readonly storesKeys?: boolean;
  /** The version of this host's mysqld, which verifies the copy. */
  readonly serverVersion: () => Promise<string>;
  readonly limits: CopyLimits;
  readonly retention: Retention;
  /** Space that must remain free at the destination, because MySQL may use the same disk. */
  readonly reserveBytes?: number;
  /** MEMORY tables do not prevent the backup, and are listed in the manifest as excluded. */
  readonly skipsMemory?: boolean;
  /**
   * Stores the backup elsewhere instead of keeping it, and returns a summary. It reads every file, so it
   * also checks the pages and fills the manifest.
   */
  readonly store?: (path: string, facts: BackupFacts) => Promise<string>;
  readonly now: () => Date;
}

/** Throws a message for the operator if the request is invalid. */
export function decodeBackupRequest(value: unknown): BackupRequest {
  return decode(requestSchema, value, "Cannot take a backup");
}

/** Null if the backup had not created anything yet. */
export function decodePart(checkpoint: unknown): string | null {
  return checkpoint === null
    ? null
    : decode(checkpointSchema, checkpoint, "Cannot clean up the backup").part;
}

export function decodeRestoreRequest(
  value: unknown,
): { readonly from: string; readonly force: boolean } {
  const schema = v.object({ from: path, force: v.optional(v.boolean(), false) });
  return decode(schema, value, "Cannot restore");
}

/** Absolute, not the root, and without ".", ".." or empty components. */
function isPlainPath(text: string): boolean {
  const parts = text.split("/").slice(1);
  return text.startsWith("/") && !/\p{Cc}/u.test(text) &&
    parts.every((part) => part !== "" && part !== "." && part !== "..");
}

function decode<Schema extends v.GenericSchema>(
  schema: Schema,
  value: unknown,
  subject: string,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, value);
  if (result.success) return result.output;
  const issue = result.issues[0];
  const field = v.getDotPath(issue) ?? "the request";
  const hint = 'a directory must be an absolute path without ".", ".." or double slashes';
  throw new Error(`${subject} because "${field}" is ${issue.received}: ${hint}`);
}
