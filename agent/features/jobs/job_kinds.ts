/** The job kinds. Each decodes its request and runs it with this node's ports. */
import * as v from "valibot";
import { copyChoices } from "../../../backup/copy_method.ts";
import { rebuild } from "../../../backup/rebuild/rebuild.ts";
import type { RebuildOptions, RebuildRequest } from "../../../backup/rebuild/checks.ts";
import type { Json } from "../../../lib/json.ts";
import { parseEndpoint } from "../../base/config/endpoint.ts";
import type { JobKind } from "./jobs.ts";
import { RpcError } from "../../base/schemas/rpc.ts";
import { decodeBackupRequest, decodeRestoreRequest } from "../../../backup/local/request.ts";

const requestSchema = v.object({
  from: v.nullable(
    v.pipe(v.string(), v.check((from) => parseEndpoint(from) !== null, "HOST:PORT of an agent")),
  ),
  method: v.optional(v.picklist(copyChoices), "auto"),
  force: v.optional(v.boolean(), false),
  dryRun: v.optional(v.boolean(), false),
  automatic: v.optional(v.boolean(), false),
});

/** `mysql rebuildme`. The ports are created when a job starts. */
export function rebuildKind(options: () => RebuildOptions): JobKind {
  return {
    accept: (request) => decodeRequest(request) as unknown as Json,
    run: (task) => rebuild(options(), task, decodeRequest(task.request)),
  };
}

function decodeRequest(request: unknown): RebuildRequest {
  const result = v.safeParse(requestSchema, request);
  if (result.success) return result.output;
  throw new RpcError("invalidParams", `Invalid rebuild request: ${v.summarize(result.issues)}`);
}

/** Runs one job of a kind. */
export type JobRun = JobKind["run"];

/** `mysql backup`. */
export function backupKind(run: JobRun): JobKind {
  return { accept: (request) => decodeBackupRequest(request), run };
}

/** `mysql restore`. */
export function restoreKind(run: JobRun): JobKind {
  return { accept: (request) => decodeRestoreRequest(request), run };
}
