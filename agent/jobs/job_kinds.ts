/** The kinds of jobs: each decodes what was asked for and runs it over the ports of this node. */
import * as v from "valibot";
import { copyChoices } from "../../backup/copy_method.ts";
import { rebuild, type RebuildOptions } from "../../backup/rebuild/rebuild.ts";
import type { RebuildRequest } from "../../backup/rebuild/checks.ts";
import type { Json } from "../state/envelope.ts";
import { parseEndpoint } from "../config/endpoint.ts";
import type { JobKind } from "./jobs.ts";
import { RpcError } from "../rpc/wire_rpc.ts";
import { decodeBackupRequest, decodeRestoreRequest } from "../../backup/local/request.ts";

const wishSchema = v.object({
  from: v.nullable(
    v.pipe(v.string(), v.check((from) => parseEndpoint(from) !== null, "HOST:PORT of an agent")),
  ),
  method: v.optional(v.picklist(copyChoices), "auto"),
  force: v.optional(v.boolean(), false),
  dryRun: v.optional(v.boolean(), false),
  automatic: v.optional(v.boolean(), false),
});

/** The kind over the ports, which are made when a job begins. */
export function rebuildKind(options: () => RebuildOptions): JobKind {
  return {
    accept: (wish) => decodeWish(wish) as unknown as Json,
    run: (task) => rebuild(options(), task, decodeWish(task.wish)),
  };
}

function decodeWish(wish: unknown): RebuildRequest {
  const result = v.safeParse(wishSchema, wish);
  if (result.success) return result.output;
  throw new RpcError("invalidParams", `Cannot rebuild so: ${v.summarize(result.issues)}`);
}

/** The work of one kind over ports that are made when a job begins. */
export type JobRun = JobKind["run"];

/** `mysql backup`. */
export function backupKind(run: JobRun): JobKind {
  return { accept: (wish) => decodeBackupRequest(wish), run };
}

/** `mysql restore`. */
export function restoreKind(run: JobRun): JobKind {
  return { accept: (wish) => decodeRestoreRequest(wish), run };
}
