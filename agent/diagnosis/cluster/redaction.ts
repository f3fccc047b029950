/**
 * Removes row values, hook commands and the unknown text of other programs from replies, for tokens and
 * `xenon report`. The receiver does this, so that it also covers stored logs and history.
 */
import { isHookName } from "../../config/config_key.ts";
import { type CallResult, decodeResult } from "../../transport/rpc/calls.ts";
import type { Cluster } from "../../transport/rpc/agents.ts";
import { isRecord } from "../../../lib/json.ts";
import { redacted } from "./public_status.ts";
import { rowValuesStart } from "../../../mysql/row_values.ts";
import { unknownTextStart } from "../../../mysql/safe_text.ts";

/** Fields that consist of row values. */
const valueKeys = new Set(["keyRange", "firstKey", "lastKey"]);

/** Fields that consist of a message of MySQL, with their parents. */
const serverTextPaths =
  /\.(applierError|workerError|receiverError|mysql\.lastError|channel\.error)$/;

/** The summary of a transaction without SQL text. Any other summary is redacted. */
const onlyTables =
  /^(?:(?:INSERT|UPDATE|DELETE) rows of [\w$.]+(?:; |$))+$|^\(empty transaction\)$/;

/** A failed hook's last output line follows the name of the hook, or precedes the way that it ended. */
const hookOutput = [
  /^(.*?[-.]command (?:failed|rejected)[^:]*: ).*/s,
  /^(Cannot publish: )?.+(?= \((?:exit code \d+|it was (?:terminated|still running|canceled)[^)]*)\))/s,
];

/** Keeps the structure of a JSON value. */
export function withoutRowValues(value: unknown, path = ""): unknown {
  if (typeof value === "string") return withoutHookOutput(redactText(value, path));
  if (Array.isArray(value)) return value.map((item) => withoutRowValues(item, path));
  if (!isRecord(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map((
      [name, inner],
    ) => [name, withoutRowValues(inner, `${path}.${name}`)]),
  );
}

function redactText(text: string, path: string): string {
  const key = path.slice(path.lastIndexOf(".") + 1);
  if (valueKeys.has(key)) return redacted;
  if (key === "statement") {
    const [verb = ""] = /^[a-z]+ /i.exec(text) ?? [];
    return onlyTables.test(text) ? text : verb + redacted;
  }
  const start = serverTextPaths.test(path) ? unknownTextStart(text) : rowValuesStart(text);
  return start === null ? text : text.slice(0, start) + redacted;
}

/**
 * For results of `node.settings`: an operator's hook command may contain a password. Different
 * commands for one key are numbered, so that members can be compared. A hash would allow guessing.
 */
export function commandHider(): (answer: CallResult) => CallResult {
  const seen = new Map<string, unknown[]>();
  function labelOf(name: string, command: unknown): string {
    const commands = seen.get(name) ?? [];
    if (!commands.includes(command)) commands.push(command);
    seen.set(name, commands);
    const number = commands.indexOf(command) + 1;
    return number === 1 ? "(hidden)" : `(hidden, variant ${number})`;
  }
  return (answer) => {
    if ("failed" in answer) return answer;
    const decoded = decodeResult("node.settings", answer.ok);
    if ("failed" in decoded) return decoded;
    const settings = decoded.ok.settings.map((setting) => {
      const { section, key, value } = setting;
      if (!isHookName(key) || !value || value === "nop") return setting;
      return { ...setting, value: labelOf(`${section}.${key}`, value) };
    });
    return { ok: { settings } };
  };
}

function withoutHookOutput(text: string): string {
  return hookOutput.reduce((rest, pattern) => rest.replace(pattern, `$1${redacted}`), text);
}

/** The same agents, with every reply redacted. */
export function redactingCluster(cluster: Cluster): Cluster {
  const redact = <T>(value: T) => withoutRowValues(value) as T;
  const hideCommands = commandHider();
  return {
    ...cluster,
    history: async () => redact(await cluster.history?.() ?? []),
    async call(id, request, options) {
      const answer = await cluster.call(id, request, options);
      // The agent has redacted these lines by their own rules.
      if (request.method === "mysql.errorLog" && "ok" in answer) return answer;
      return redact(request.method === "node.settings" ? hideCommands(answer) : answer);
    },
  };
}
