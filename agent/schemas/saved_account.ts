/** The file with the last working state of the agent's MySQL account. */
import * as v from "valibot";
import type { SavedAccount } from "../../mysql/accounts/agent_repair.ts";

const rows = v.array(v.record(v.string(), v.nullable(v.string())));

const savedAccount = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    user: v.string(),
    host: v.string(),
    rows: v.object({ user: rows, global_grants: rows, default_roles: rows, role_edges: rows }),
    created: v.string(),
    shown: v.string(),
    addedPassword: v.boolean(),
  }),
);

/** Null for a missing or damaged file, which the next working login replaces. */
export function parseSavedAccount(text: string | null): SavedAccount | null {
  const result = v.safeParse(savedAccount, text);
  return result.success ? result.output : null;
}
