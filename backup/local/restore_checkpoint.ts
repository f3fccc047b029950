/** What a restore of a local backup needs from its host, and what it stores in the job journal. */
import * as v from "valibot";
import { copyMethodNames } from "../copy_method.ts";
import type { Directories, Host, JobTask, Ticker } from "../ports.ts";
import { locationSchema } from "../files/locations.ts";

export interface RestoreOptions {
  readonly host: Host;
  readonly directories: Directories;
  readonly ticker: Ticker;
  /** The version of this host's mysqld. */
  readonly serverVersion: () => Promise<string>;
  /** Unix time in milliseconds, for mysqld-auto.cnf. */
  readonly date: () => number;
}


export const checkpointSchema = v.object({
  /**
   * Nothing has changed in "stopping". In "copying" the files are in the work directory; after that
   * they are being installed or in place. "undoing" removes them. In "done" the agent manages the
   * server again.
   */
  phase: v.picklist(["stopping", "copying", "placing", "starting", "undoing", "done"]),
  backup: v.string(),
  gtids: v.string(),
  method: v.optional(v.picklist(copyMethodNames), "clone"),
  locations: v.pipe(v.array(locationSchema), v.readonly()),
  owner: v.object({ uid: v.number(), gid: v.number() }),
  work: v.string(),
});

export type RestoreCheckpoint = v.InferOutput<typeof checkpointSchema>;
