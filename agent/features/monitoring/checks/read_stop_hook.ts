/** Reads the stop hook of MySQL's unit, and runs it as systemd would, with nothing to stop. */
import { existsSync } from "node:fs";
import { readIfPossible } from "../../../../lib/files.ts";
import {
  describeEnd,
  lastErrorLine,
  run,
  succeeded,
  wasExhausted,
} from "../../../../lib/process.ts";
import {
  isPlainStopHook,
  type StopHookFacts,
  type StopHookFailure,
  stopHookPath,
  stopHookWords,
} from "../../../diagnosis/checks/stop_hook.ts";
import { type AgentUnit, unitEnvironment } from "../../../host/agent_unit.ts";
import { matchesChecksum } from "../../../diagnosis/checks/file_checksum.ts";
import { noProcess } from "../../../schemas/mysql.ts";
import { changeableByOthers, homeForStopHook } from "../../../host/root_paths.ts";

const systemctlMs = 5_000;
const hookMs = 10_000;
/** The PATH that systemd gives a unit. */
export const unitPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Null if the unit is not loaded. */
export async function readStopHook(
  service: string,
  agent: AgentUnit | null,
): Promise<StopHookFacts | null> {
  const properties =
    "Id,LoadState,ExecStop,TimeoutStopUSec,DropInPaths,Environment,EnvironmentFiles";
  const command = ["systemctl", "--no-ask-password", "show", `--property=${properties}`];
  const { stdoutTail: text } = await run([...command, "--", service], { deadlineMs: systemctlMs });
  const unit = /^Id=(.+)$/m.exec(text)?.[1];
  if (unit === undefined || !/^LoadState=loaded$/m.test(text)) return null;
  const commands = text.match(/(?<=^ExecStop=).+/gm) ?? [];
  const seconds = /^TimeoutStopUSec=([\d.]+)s$/m.exec(text)?.[1];
  // ExecStop does not show where a word ends, so the words come from the file.
  const path = /^DropInPaths=.*?(\S+\/xenon-switchover\.conf)/m.exec(text)?.[1];
  const words = stopHookWords(path === undefined ? "" : readIfPossible(path) ?? "");
  const isLoaded = words.length > 0 && commands.some((line) => line.includes(words.join(" ")));
  // The hook runs as root, so a test as another user would show nothing.
  const failure = isLoaded && Deno.uid() === 0
    ? await testHook(words, unitEnvironment(text), agent)
    : null;
  return {
    unit,
    commands,
    isEdited: await isEdited(stopHookPath(unit)),
    lacksRoot: Deno.uid() !== 0,
    ...seconds !== undefined && { shortTimeoutSeconds: Number(seconds) },
    ...failure !== null && { failure },
  };
}

/** A link, with which systemd masks a file, counts as an edit. */
async function isEdited(path: string): Promise<boolean> {
  const info = await Deno.lstat(path).catch(() => null);
  if (!info?.isFile) return info !== null;
  const text = readIfPossible(path);
  return typeof text === "string" && !matchesChecksum(text) && !isPlainStopHook(text);
}

async function testHook(
  [configPath = "", ...program]: readonly string[],
  environment: Readonly<Record<string, string>>,
  agent: AgentUnit | null,
): Promise<StopHookFailure | null> {
  const isRunning = agent !== null && agent.pid !== 0;
  if (!existsSync(configPath)) {
    return isRunning
      ? { reason: `its hook names the missing file ${configPath}`, fix: null }
      : null;
  }
  const files = program.filter((word) => word.startsWith("/"));
  for (const path of files) {
    if (await changeableByOthers(path) === null) continue;
    return { reason: `its hook is unsafe: another user can replace ${path}`, fix: null };
  }
  const named = program.find((word) => word.startsWith("XENON_HOME="))?.replace(/^\w+=/, "");
  const home = named ?? environment.XENON_HOME ?? null;
  const isOutdated = await homeForStopHook(agent) !== (named ?? null);
  if (home && await changeableByOthers(home) !== null) {
    const reason = `its hook is unsafe: another user can replace the code in ${home}`;
    return { reason, fix: isOutdated ? null : "remove XENON_HOME from MySQL's unit" };
  }
  // Without an agent, the configuration may not be complete yet.
  const args = isRunning
    ? ["--config", configPath, "mysql", "prestop", `${noProcess}`]
    : ["version"];
  const options = { deadlineMs: hookMs, directory: "/", env: { PATH: unitPath, ...environment } };
  const result = await run([...program, ...args], { ...options, clearEnv: true });
  if (succeeded(result) || result.ended.how === "timeout" || wasExhausted(result)) return null;
  const output = result.stderrTail.match(/^(xenon|Error): .*/m)?.[0] ?? lastErrorLine(result);
  const reason = `its hook ${describeEnd(result, { timed: false })}${output && ` (${output})`}`;
  const isMissing = files.some((path) => !existsSync(path));
  if (isOutdated || isMissing) return { reason, fix: null };
  const place = agent?.isRoot ? "in systemctl edit xenon" : "in root's shell";
  const fix = output.includes("XENON_HOME")
    ? `set XENON_HOME ${place} to a directory that allows execution and that only root can ` +
      "change, and then run xenon doctor --fix"
    : `correct that; as root, "env -i ${[...program, ...args].join(" ")}" repeats the test`;
  return { reason, fix };
}
