/**
 * Runs the operator's hook commands. As in radondb/xenon they are shell commands, taken only from
 * the configuration. Values are passed in environment variables and never interpolated.
 */
import { describeEnd, type ProcessResult, run, succeeded } from "../../../../lib/process.ts";
import { sameAddress } from "../../../config/ip_address.ts";
import type { HookAddress, Hooks } from "../../../ports.ts";
import { findVip } from "../../../config/vip_hooks.ts";
import type { Config } from "../../../config/config_shape.ts";
import { ownAddresses } from "../../../host/own_address.ts";

/** A short grace period after SIGTERM, because writes may be down until the check ends. */
const checkTermMs = 300;

/**
 * Runs each command with a timeout. A nonzero exit code is an error that includes the last output
 * line.
 */
export function createHooks(config: Config): Hooks {
  /** The addresses that appeared while leader-start-command ran, which may be any script. */
  let added: readonly HookAddress[] = [];
  const named = () => {
    const vip = findVip(config.raft.leaderStartCommand ?? "nop", "nop");
    return vip === null || vip.swapped ? [] : [vip];
  };
  return {
    check: async (about, environment, scope) => {
      const { leaderCheckCommand, switchoverCheckCommand, checkCommandMs: limitMs } = config.raft;
      const text = about === "leader" ? leaderCheckCommand : switchoverCheckCommand;
      if (text === null) return null;
      const result = await shell(text, { environment, limitMs, termMs: checkTermMs, scope });
      return succeeded(result) ? null : describeFailure(result);
    },
    leaderStart: async (environment, scope) => {
      const { leaderStartCommand: start, leaderCommandMs: limitMs } = config.raft;
      if (start === null) return;
      const before = ownAddresses();
      await command("leader-start-command", start, { environment, limitMs, scope });
      added = ownAddresses().filter((own) => !isAmong(before, own) || isAmong(added, own));
    },
    // With another prefix, it may be the lease of a previous process, which is about to expire.
    lacksAddress: () =>
      named().some((vip) =>
        !isAmong(ownAddresses().filter(({ prefix }) => prefix === vip.prefix), vip)
      ),
    heldAddresses: () => {
      const known = [...named(), ...added];
      return known.length === 0 ? [] : ownAddresses().filter((own) => isAmong(known, own));
    },
    leaderStop: async (environment) => {
      const { leaderStopCommand: stop, leaderCommandMs: limitMs } = config.raft;
      if (stop !== null) await command("leader-stop-command", stop, { environment, limitMs });
    },
  };
}

function isAmong(list: readonly HookAddress[], { address }: HookAddress): boolean {
  return list.some((other) => sameAddress(other.address, address));
}

interface RunOptions {
  readonly environment: Readonly<Record<string, string>>;
  readonly limitMs: number;
  /** The grace period between SIGTERM and SIGKILL. */
  readonly termMs?: number;
  readonly scope?: { readonly signal: AbortSignal } | undefined;
}

async function command(name: string, text: string, how: RunOptions): Promise<void> {
  const result = await shell(text, how);
  if (!succeeded(result)) throw new Error(`The ${name} failed: ${describeFailure(result)}`);
}

async function shell(
  text: string,
  { environment, limitMs, termMs, scope }: RunOptions,
): Promise<ProcessResult> {
  let group = 0;
  const result = await run(["bash", "-c", text], {
    deadlineMs: limitMs,
    env: environment,
    ownSession: true,
    stderrBytesMax: outputBytesMax,
    onStart: (pid) => void (group = pid),
    ...(termMs === undefined ? {} : { termMs }),
    ...(scope === undefined ? {} : { signal: scope.signal }),
  });
  const { how } = result.ended;
  if (how === "timeout" || how === "aborted") killGroup(group);
  return result;
}

/** Kills the process group, because the command's children may have ignored the signal. */
export function killGroup(group: number): void {
  try {
    Deno.kill(-group, "SIGKILL");
  } catch {
    // The group is already empty.
  }
}

const lineCharactersMax = 200;

/** Larger than the longest command, so that a line that quotes it keeps its identifying prefix. */
export const outputBytesMax = 65_536;

/**
 * Shell diagnostics, which may quote the command: "bash: ...", "check: line 3: ...", "/a/check:
 * Zeile 3: ...", "+ ...".
 */
const shellDiagnostic =
  /^(\S*\/)?(ba|da)?sh: |^\S+: (\S+: )?line \d+: |^\S*\/\S*: \S+ \d+ ?: |^\++ /;

/**
 * The last output line, for the status. It never includes the command, which may contain a secret.
 */
export function describeFailure(result: ProcessResult): string {
  const { stderrTail, stdoutTail, ended } = result;
  const how = ended.how === "exit" ? `exit code ${ended.code}` : `it ${describeEnd(result)}`;
  const lines = [stdoutTail, stderrTail].flatMap((text) => text.split("\n"))
    .map((line) => line.replaceAll(/\p{Cc}/gu, " ").trim()).filter((line) => line !== "");
  const line = lines.findLast((line) => !shellDiagnostic.test(line));
  if (line !== undefined) return `${line.slice(0, lineCharactersMax)} (${how})`;
  return lines.length === 0
    ? how
    : `it printed only shell errors: run it by hand to see them (${how})`;
}
