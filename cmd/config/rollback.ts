/** Tells the operator in advance that an older agent would refuse this host's state file. */
import * as v from "valibot";
import { readFoundConfig } from "../../agent/config/config.ts";
import { decodeState } from "../../agent/state/codec.ts";
import { findConfig } from "../lookup.ts";
import type { Environment } from "../ports.ts";

const reducedSchema = v.object({
  durable: v.object({
    membership: v.object({
      reduced: v.object({ leader: v.string() }),
      vacancy: v.optional(v.boolean()),
    }),
  }),
});

/** Null if no reason is known. The agent may be stopped. `to` is "0.8.0" if the target is that recent. */
export async function whyNoRollback(
  env: Environment,
  configPath: string | undefined,
  to?: string,
): Promise<string | null> {
  const read = readFoundConfig(await findConfig(env, configPath));
  if (read.kind !== "config") return null;
  const path = `${read.config.raft.stateDirectory}/state.json`;
  const state = decodeState(await env.readText(path).catch(() => null) ?? null);
  if (state.kind !== "intact" || !v.is(reducedSchema, state.payload)) return null;
  const { reduced: { leader }, vacancy } = state.payload.durable.membership;
  if (vacancy) {
    return "a member is being replaced while the wait count is lowered, so xenon 0.8.0 and earlier cannot start on this host";
  }
  if (to === "0.8.0") return null;
  return `${leader} has lowered its wait count, so xenon 0.7.0 and earlier cannot start on this host`;
}

/** For the package's script, which cannot refuse: dpkg would continue with that of the older package. */
export async function warnOfRollback(env: Environment, to?: string): Promise<void> {
  const reason = await whyNoRollback(env, undefined, to).catch(() => null);
  if (reason === null) return;
  env.report(`xenon: WARNING: ${reason}.`);
  env.report("Install the newer package again now, and do not delete the state file.");
}
