/** What `xenon restore --datadir` leaves beside the configuration for `xenon init`. It holds no secret. */
import * as v from "valibot";
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { parseJson } from "../../lib/json.ts";
import { CommandError } from "../exit.ts";
import type { Environment } from "../ports.ts";

const restoredSchema = v.object({
  /** Of the restored data. */
  gtids: v.string(),
  /** The MySQL account that the restore has created. */
  login: v.object({ mysqlAdmin: v.string(), mysqlPasswdFile: v.string() }),
  /** Configuration values for the new cluster, by key. */
  settings: v.record(v.string(), v.union([v.string(), v.number(), v.boolean()])),
  /** The name of the original's `mysql.admin`, if the repository has recorded it. */
  originalAdmin: v.optional(v.string()),
  /** The repository's files that a restore has copied to this host: their SHA-256, by path. */
  copies: v.optional(v.record(v.string(), v.string())),
});

export type Restored = Readonly<v.InferOutput<typeof restoredSchema>>;

export function restoredPath(configPath: string): string {
  return `${dirname(configPath)}/restored.json`;
}

export function digestOfCopy(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

export async function readRestored(env: Environment, configPath: string): Promise<Restored | null> {
  const path = restoredPath(configPath);
  const text = await env.readText(path);
  if (text === undefined) return null;
  const restored = parseJson(text);
  if (v.is(restoredSchema, restored)) return restored;
  throw new CommandError(`${path} is damaged`, {
    next: "delete it, and then pass --mysql-admin and --mysql-passwd-file",
  });
}
