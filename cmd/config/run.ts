/** Runs `xenon config ...`. */
import { describeConfigMessage, readConfigText } from "../../agent/config/config.ts";
import { countProblems, describeFinding, findingsOf } from "../../agent/config/config_findings.ts";
import { effectiveSettings } from "../../agent/config/config_effective.ts";
import { hasReplacementCharacters } from "../../agent/config/file_text.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { convertConfig } from "./convert.ts";
import { differences } from "./differences.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import { parseLenientJson } from "./lenient_json.ts";
import { findConfig, wrongConfig } from "../lookup.ts";
import type { FoundConfig, Programs, Surroundings, World } from "../ports.ts";
import { reloadConfigs } from "./reload.ts";
import { setSetting } from "./set.ts";
import type { ConfigCommand } from "./command.ts";
import { withFailure } from "../calls/wait.ts";

/** The runner of the group. */
export async function runConfig(command: ConfigCommand, around: Surroundings): Promise<Outcome> {
  const { world, programs } = around;
  if (command.kind === "convert") return await convert(command, around);
  if (command.kind === "reload") return await reloadConfigs(command, around);
  if (command.kind === "set") return await setSetting(command, around);
  const look = { form: command.form, world };
  if (command.all) {
    const cluster = await openCluster(command.common, around);
    return printFacts(await differences(cluster, factsDeadlineMs(command.common)), look);
  }
  const found = await findConfig(world, command.common.config);
  if (command.kind === "show") return printFacts(showConfig(found), look);
  const { facts, failed } = await checkConfig(found, programs);
  return withFailure(printFacts(facts, look), failed);
}

function showConfig(found: FoundConfig): Facts {
  const read = readConfigText(found.text);
  if (read.kind === "wrong") {
    const details = read.problems.map((remark) => describeConfigMessage(found.path, remark));
    throw wrongConfig(found.path, details.length, details);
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
  return {
    table: {
      header: ["Setting", "Value", "Origin"],
      rows: settings.map((one) => [
        `${one.section}.${one.key}`,
        one.value === null ? "" : String(one.value),
        one.origin,
      ]),
    },
    value: { path: found.path, settings: value },
  };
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
  const good = problems > 0 ? "" : `${path} is good${warned(findings.length)}\n`;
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
  return { facts, failed: problems === 0 ? null : wrongConfig(path, problems) };
}

function warned(warnings: number): string {
  return warnings === 0 ? "" : `, with ${warnings === 1 ? "a warning" : `${warnings} warnings`}`;
}

async function convert(
  { from, to, force }: ConfigCommand & { readonly kind: "convert" },
  { world, programs }: Surroundings,
): Promise<Outcome> {
  const text = await readJson(world, from);
  const json = parseLenientJson(text);
  if (json.kind === "wrong") throw noJson(from, text, json);
  const { toml, notes, problems } = convertConfig(json.value, { withSecrets: to !== undefined });
  if (to !== undefined && toml !== "") await programs.writePrivate(to, toml, { replace: force });
  const twice = json.twice.map((name) => `${name}: stands twice, only the last one counts`);
  const told = [...twice, ...notes, ...problems].map((note) => `xenon: ${note}\n`).join("");
  const outcome = { ...success(to === undefined ? toml : `Wrote ${to}\n`), stderr: told };
  if (problems.length === 0) return outcome;
  const count = problems.length === 1 ? "one thing" : `${problems.length} things`;
  const message = `Cannot convert all of "${from}": ${count} would keep an agent from starting`;
  return withFailure(outcome, new CommandError(message, { next: "correct what is named above" }));
}

function noJson(
  from: string,
  text: string,
  { line, column }: { readonly line: number; readonly column: number },
): CommandError {
  const scratch = "or write a configuration from scratch with xenon init";
  const [why, next] = text.trim() === ""
    ? ["as it is empty", `restore it, ${scratch}`]
    : /^\s*\[[\w-]+\]/m.test(text)
    ? ["as JSON: it is a configuration of xenon already", "check it with xenon config check"]
    : hasReplacementCharacters(text)
    ? ["as JSON: letters of an old code page, or no text at all", `save it as UTF-8, ${scratch}`]
    : [`as JSON, see line ${line}, column ${column}`, `correct it there, ${scratch}`];
  return new CommandError(`Cannot read "${from}" ${why}`, { next });
}

async function readJson(world: World, path: string): Promise<string> {
  const text = await world.readText(path).catch((cause: unknown) => {
    throw new CommandError(`Cannot read "${path}"`, { next: "run as a user who may", cause });
  });
  if (text !== undefined) return text;
  throw new CommandError(`Cannot read "${path}", which does not exist`, {
    next: "name the original's configuration, usually xenon.json",
  });
}
