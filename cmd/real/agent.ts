/** Runs `xenon agent`. */
import { runProcess } from "../../agent/assembly/run.ts";
import { ownPrivileges } from "../../agent/features/vip/privileges.ts";
import { withSudoTested } from "../config/address_hooks.ts";
import { InvariantError } from "../../raft/invariant.ts";
import { CommandError } from "../exit.ts";
import type { Environment, FoundConfig } from "../ports.ts";
import { readDetailedConfig } from "../lookup.ts";

/** Runs the agent, which logs by itself, and returns the exit code. */
export async function runAgent(given: FoundConfig, env: Environment): Promise<number> {
  const found = await withSudoTested(given, { readVipPrivileges: ownPrivileges });
  try {
    return await runProcess({ found, read: readDetailedConfig(found), version: env.version });
  } catch (error) {
    throw error instanceof InvariantError ? error : withNextStep(error);
  }
}

/** Turns a startup error, whose message already names the fix, into a command error. */
function withNextStep(error: unknown): unknown {
  if (error instanceof CommandError || !(error instanceof Error)) return error;
  const next = "fix that, then start the agent again";
  const several = error instanceof AggregateError ? error.errors.map(String) : [];
  if (several.length < 2) return new CommandError(error.message, { next, cause: error.cause });
  const message = `Cannot start the agent: ${several.length} of its files are unusable`;
  const details = several.map((text) => text.replace(/^Error: /, ""));
  return new CommandError(message, { next, details });
}
