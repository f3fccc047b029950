/** Runs `xenon agent`. */
import { runProcess } from "../../agent/assembly/run.ts";
import { openVipAccess } from "../../agent/features/routing/vip/privileges.ts";
import { addressOfKeptHooks, withPrivileges } from "../config/address_hooks.ts";
import { missingSecretAdvice, unwritablePathAdvice } from "../../agent/state/path_advice.ts";
import { InvariantError } from "../../raft/model/invariant.ts";
import { CommandError } from "../exit.ts";
import type { Environment, FoundConfig } from "../ports.ts";
import { readDetailedConfig } from "../lookup.ts";
import { adviseForHost, selfCommand } from "./environment.ts";

/** Runs the agent, which logs by itself, and returns the exit code. */
export async function runAgent(given: FoundConfig, env: Environment): Promise<number> {
  const address = addressOfKeptHooks(given);
  using access = address === null ? null : await openVipAccess(address);
  const found = address && access ? withPrivileges(given, address, access.privileges) : given;
  const hookAccess = found.keepsHooks ? null : access;
  if (hookAccess === null) access?.[Symbol.dispose]();
  const read = readDetailedConfig(found);
  const { config } = read;
  adviseForHost(found.path, config);
  try {
    if (found.paths?.problem) throw new Error(found.paths.problem);
    const program = selfCommand(env.executable);
    return await runProcess({ found, read, version: env.version, hookAccess, program });
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    const commands = [
      ...unwritablePathAdvice(found, config),
      ...missingSecretAdvice(found, config),
    ];
    throw withNextStep(error, commands);
  }
}

/** Turns a startup error, whose message already names the fix, into a command error. */
function withNextStep(error: unknown, commands: readonly string[]): unknown {
  if (error instanceof CommandError || !(error instanceof Error)) return error;
  const action = commands.length > 0 ? "run the commands above" : "fix that";
  const next = `${action}, then start the agent again`;
  const several = error instanceof AggregateError ? error.errors.map(String) : [];
  if (several.length < 2) {
    return new CommandError(error.message, { next, cause: error.cause, details: commands });
  }
  const message = `Cannot start the agent: ${several.length} of its files are unusable`;
  const details = several.map((text) => text.replace(/^Error: /, ""));
  return new CommandError(message, { next, details: [...details, ...commands] });
}
