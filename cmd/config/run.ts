/** Runs `xenon config ...`. */
import { displayName } from "../../agent/base/config/config_schema.ts";
import {
  countProblems,
  describeConfigMessage,
  describeFinding,
  findingsOf,
  readConfigText,
} from "../../agent/base/config/config.ts";
import { effectiveSettings } from "../../agent/base/config/running_config.ts";
import { hasReplacementCharacters } from "../../agent/base/config/file_text.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { convertConfig } from "./convert.ts";
import { gather } from "../calls/gather.ts";
import { printHaproxy } from "./haproxy.ts";
import { differences } from "./differences.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import { parseLenientJson } from "./lenient_json.ts";
import { findConfig, invalidConfigError } from "../lookup.ts";
import type { CommandContext, FoundConfig, Programs, World } from "../ports.ts";
import { reloadConfigs } from "./reload.ts";
import { setSetting } from "./set.ts";
import type { ConfigCommand } from "./command.ts";
import { withFailure } from "../calls/wait.ts";

export async function runConfig(command: ConfigCommand, around: CommandContext): Promise<Outcome> {
  const { world, programs } = around;
  if (command.kind === "convert") return await convert(command, around);
  if (command.kind === "reload") return await reloadConfigs(command, around);
  if (command.kind === "set") return await setSetting(command, around);
  if (command.kind === "haproxy") {
    const cluster = await openCluster(command.common, around);
    return printHaproxy(await gather(cluster, factsDeadlineMs(command.common)), command.options);
  }
  const style = { form: command.form, world };
  if (command.all) {
    const cluster = await openCluster(command.common, around);
    return printFacts(await differences(cluster, factsDeadlineMs(command.common)), style);
  }
  const found = await findConfig(world, command.common.config);
  if (command.kind === "show") return printFacts(showConfig(found), style);
  const { facts, failed } = await checkConfig(found, programs);
  return withFailure(printFacts(facts, style), failed);
}

function showConfig(found: FoundConfig): Facts {
  const read = readConfigText(found.text);
  if (read.kind === "wrong") {
    const details = read.problems.map((message) => describeConfigMessage(found.path, message));
    throw invalidConfigError(found.path, details.length, details);
  }
  const settings = effectiveSettings(read);
  const sections = new Set(settings.map(({ section }) => section));
  const value = Object.fromEntries([...sections].map((name) => [
    name,
    Object.fromEntries(
      settings.filter(({ section }) => section === name)
        .map(({ key, value, origin }) => [key, { value, origin }]),
    ),
  ]));
  const table = (name: (path: string) => string) => ({
    header: ["Setting", "Value", "Origin"],
    rows: settings.map((
      one,
    ) => [name(`${one.section}.${one.key}`), `${one.value ?? ""}`, one.origin]),
  });
  // TSV is read by scripts, so like JSON it keeps the released names.
  const wide = table((path) => path);
  return { table: table(displayName), wide, value: { path: found.path, settings: value } };
}

async function checkConfig(found: FoundConfig, programs: Programs) {
  const { path, text } = found;
  const read = readConfigText(text);
  const files = read.kind === "config"
    ? await programs.checkFiles(found)
    : { problems: [], warnings: [] };
  const findings = findingsOf(read, files);
  const problems = countProblems(findings);
  const lines = findings.map((one) => `${describeFinding(path, one)}\n`);
  const good = problems > 0 ? "" : `${path} is valid${warned(findings.length)}\n`;
  const facts: Facts = {
    text: lines.join("") + good,
    table: {
      header: ["Severity", "Line", "Column", "Key", "Sentence"],
      rows: findings.map((
        { severity, line, column, key, sentence },
      ) => [severity, String(line), String(column), key, sentence]),
    },
    value: { path, good: problems === 0, findings },
  };
  return { facts, failed: problems === 0 ? null : invalidConfigError(path, problems) };
}

function warned(warnings: number): string {
  return warnings === 0 ? "" : `, with ${warnings === 1 ? "a warning" : `${warnings} warnings`}`;
}

async function convert(
  { from, to, force }: ConfigCommand & { readonly kind: "convert" },
  { world, programs }: CommandContext,
): Promise<Outcome> {
  const text = await readJson(world, from);
  const json = parseLenientJson(text);
  if (json.kind === "wrong") throw noJson(from, text, json);
  const { toml, notes, problems } = convertConfig(json.value, { withSecrets: to !== undefined });
  if (to !== undefined && toml !== "") await programs.writePrivate(to, toml, { replace: force });
  const twice = json.twice.map((name) => `${name}: appears twice, the last value is used`);
  const stderr = [...twice, ...notes, ...problems].map((note) => `xenon: ${note}\n`).join("");
  const outcome = { ...success(to === undefined ? toml : `Wrote ${to}\n`), stderr };
  if (problems.length === 0) return outcome;
  const count = problems.length === 1 ? "1 error" : `${problems.length} errors`;
  const message = `Cannot convert all of "${from}": ${count} would prevent the agent from starting`;
  return withFailure(outcome, new CommandError(message, { next: "correct the errors above" }));
}

function noJson(
  from: string,
  text: string,
  { line, column }: { readonly line: number; readonly column: number },
): CommandError {
  const scratch = "or write a configuration from scratch with xenon init";
  const [why, next] = text.trim() === ""
    ? ["because it is empty", `restore it, ${scratch}`]
    : /^\s*\[[\w-]+\]/m.test(text)
    ? ["as JSON: it is already in TOML", "check it with xenon config check"]
    : hasReplacementCharacters(text)
    ? ["as JSON: it contains invalid characters", `save it as UTF-8, ${scratch}`]
    : [`as JSON, see line ${line}, column ${column}`, `correct it there, ${scratch}`];
  return new CommandError(`Cannot read "${from}" ${why}`, { next });
}

async function readJson(world: World, path: string): Promise<string> {
  const text = await world.readText(path).catch((cause: unknown) => {
    throw new CommandError(`Cannot read "${path}"`, {
      next: "run as a user who can read it",
      cause,
    });
  });
  if (text !== undefined) return text;
  throw new CommandError(`Cannot read "${path}", which does not exist`, {
    next: "give the path of the radondb/xenon configuration, usually xenon.json",
  });
}
