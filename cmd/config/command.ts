/** `xenon config`, and its commands for local files: `check`, `show` and `convert`. */
import { type FileFindings, readConfigText } from "../../agent/config/config.ts";
import { withUnit } from "../../agent/config/config_key.ts";
import { displayName, findSetting } from "../../agent/config/config_schema.ts";
import { type EffectiveSetting, effectiveSettings } from "../../agent/config/effective_settings.ts";
import { countProblems, describeFinding, findingsOf } from "../../agent/config/findings.ts";
import { parseLenientJson } from "../../agent/config/lenient_json.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { toReleased } from "../../agent/schemas/released_keys.ts";
import { failuresIn, valuesIn } from "../../procedures/calls.ts";
import { gather } from "../../procedures/gather.ts";
import { plural } from "../../lib/text.ts";
import { type CommandLine, withOutput } from "../arguments.ts";
import { openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command, group } from "../command.ts";
import { CommandError, success, withFailure } from "../exit.ts";
import {
  findConfig,
  invalidConfigError,
  keepsHooks,
  readDetailedConfig,
  resolvePath,
} from "../lookup.ts";
import type { Output } from "../output/formats.ts";
import { render } from "../output/output.ts";
import type { Cluster, Environment, FoundConfig, Services } from "../ports.ts";
import type { Config } from "../../agent/config/config_shape.ts";
import { describe } from "../../agent/diagnosis/registry/finding.ts";
import { privilegeFindings } from "../../agent/diagnosis/checks/vip_privileges.ts";
import { withSudoTested } from "./address_hooks.ts";
import { convertConfig } from "./convert.ts";
import { exampleCommand } from "./example.ts";
import { haproxyCommand } from "./haproxy.ts";
import { reloadCommand } from "./reload.ts";
import { setCommand } from "./set.ts";

const check = command({
  name: "check",
  description: "Validate the configuration and the files it refers to; xenon doctor also checks " +
    "MySQL and this host",
  examples: ["xenon config check", "xenon config check xenon.toml"],
  options: withFile,
  async run(context, _options, [file = context.config]) {
    const { output, failed } = await checkConfig(
      await withSudoTested(await findConfig(context.env, file), context.services),
      context.services,
    );
    return withFailure(render(output, context), failed);
  },
});

const show = command({
  name: "show",
  description: "Show every setting and the origin of its value",
  examples: ["xenon config show", "xenon config show xenon.toml", "xenon config show --all"],
  options: (line) =>
    withFile(line).option("--all", "Show the settings that differ between the running agents"),
  async run(context, { all }, [config = context.config]) {
    if (!all) {
      return showConfig(
        await withSudoTested(await findConfig(context.env, config), context.services),
      );
    }
    return await differences(await openCluster({ ...context, config }), readDeadlineMs(context));
  },
});

const convert = command({
  name: "convert",
  description: "Convert a radondb/xenon JSON configuration to TOML",
  examples: [
    "xenon config convert xenon.json",
    "xenon config convert xenon.json --to /etc/xenon/xenon.toml",
  ],
  options: (line) =>
    line.argument("[file]", "The radondb/xenon configuration; by default, that of the agent")
      .option("--to <file>", "Write to this file with mode 0600 instead of standard output")
      .option("--force", "Overwrite the file", false),
  async run({ env, services, config }, { to, force }, [file]) {
    const from = file ?? (await findConfig(env, config)).path;
    const text = await readJson(env, from);
    const json = parseLenientJson(text);
    if (json.kind === "excessive") {
      throw new CommandError(`Cannot read "${from}": ${json.message}`, {
        next: "name a radondb/xenon configuration",
      });
    }
    if (json.kind === "wrong") throw noJson(from, text, json);
    const path = resolvePath(env.workingDirectory, from);
    const found = { path, text, keepsHooks: await keepsHooks(env) };
    const { toml, notes, problems } = convertConfig(json.value, {
      withSecrets: to !== undefined,
      keepsHooks: (await withSudoTested(found, services)).keepsHooks === true,
      replaced: env.locatePaths?.(found, env).replaced ?? [],
    });
    if (to !== undefined && toml !== "") await services.writePrivate(to, toml, { replace: force });
    const twice = json.twice.map((name) => `${name}: appears twice, the last value is used`);
    const stderr = [...twice, ...notes, ...problems].map((note) => `xenon: ${note}\n`).join("");
    const outcome = { ...success(to === undefined ? toml : `Wrote ${to}\n`), stderr };
    if (problems.length === 0) return outcome;
    const count = plural(problems.length, "error");
    const message =
      `Cannot convert all of "${from}": ${count} would prevent the agent from starting`;
    return withFailure(outcome, new CommandError(message, { next: "correct the errors above" }));
  },
});

export const configCommand = group({
  name: "config",
  description: "Check, show and change the agent's configuration",
  examples: ["xenon config check", "xenon config convert xenon.json"],
  commands: [check, show, reloadCommand, setCommand, exampleCommand, haproxyCommand, convert],
});

function withFile(line: CommandLine) {
  return withOutput(line).argument(
    "[file]",
    "The configuration file; by default the one that other commands use",
  );
}

function showConfig(found: FoundConfig): Output {
  const settings = effectiveSettings(readDetailedConfig(found));
  const sections = new Set(settings.map(({ section }) => section));
  const value = Object.fromEntries([...sections].map((name) => [
    name,
    Object.fromEntries(
      settings.filter(({ section }) => section === name)
        .map(({ key, value, origin }) => [key, { value, origin }]),
    ),
  ]));
  const table = (style: Style) => ({
    header: ["Setting", "Value", "Origin"],
    rows: settings.map((
      { section, key, value, origin },
    ) => [...style(`${section}.${key}`, [value]), origin]),
  });
  return {
    table: table(documented),
    wide: table(released),
    value: { path: found.path, settings: value },
  };
}

/** Returns the cells for a key and its values. */
type Style = (path: string, values: readonly EffectiveSetting["value"][]) => readonly string[];

const documented: Style = (
  path,
  values,
) => [
  displayName(path),
  ...values.map((value) => String(withUnit(findSetting(path), value ?? ""))),
];

/** TSV is read by scripts, so like JSON it keeps the released names and numbers. */
const released: Style = (path, values) => [path, ...values.map((value) => String(value ?? ""))];

async function checkConfig(found: FoundConfig, services: Services) {
  const { path, text } = found;
  const read = readConfigText(text, found.keepsHooks);
  const files = read.kind === "config"
    ? await withVipFindings(await services.checkFiles(found), read.config, services)
    : { problems: [], warnings: [] };
  const findings = findingsOf(read, files);
  const problems = countProblems(findings);
  const lines = findings.map((finding) => `${describeFinding(path, finding)}\n`);
  const good = problems > 0 ? "" : `${path} is valid${warned(findings.length)}\n`;
  const output: Output = {
    text: lines.join("") + good,
    table: {
      header: ["Severity", "Line", "Column", "Key", "Sentence"],
      rows: findings.map((
        { severity, line, column, key, message },
      ) => [severity, String(line), String(column), key, message]),
    },
    value: { path, good: problems === 0, findings: toReleased(findings) },
  };
  return { output, failed: problems === 0 ? null : invalidConfigError(path, problems) };
}

async function withVipFindings(
  files: FileFindings,
  { vip, raft, rpc }: Config,
  services: Services,
): Promise<FileFindings> {
  // A host that lists rpc.agents only runs commands.
  if (vip === null || raft.witness || rpc.agents.length > 0) return files;
  const findings = privilegeFindings(vip.address, await services.readVipPrivileges(vip.address));
  const texts = (isError: boolean) =>
    findings.filter(({ severity }) => (severity === "error") === isError)
      .map((finding) => `vip.address: ${describe(finding)}`);
  const problems = [...files.problems, ...texts(true)];
  return { ...files, problems, warnings: [...files.warnings, ...texts(false)] };
}

function warned(warnings: number): string {
  return warnings === 0 ? "" : `, with ${warnings === 1 ? "a warning" : `${warnings} warnings`}`;
}

function noJson(
  from: string,
  text: string,
  { line, column }: { readonly line: number; readonly column: number },
): CommandError {
  const scratch = "or write a configuration from scratch with xenon init";
  const error = (why: string, next: string) =>
    new CommandError(`Cannot read "${from}" ${why}`, { next });
  if (text.trim() === "") return error("because it is empty", `restore it, ${scratch}`);
  if (/^\s*\[[\w-]+\]/m.test(text)) {
    return error("as JSON: it is already in TOML", "check it with xenon config check");
  }
  return error(`as JSON, see line ${line}, column ${column}`, `correct it there, ${scratch}`);
}

async function readJson(env: Environment, path: string): Promise<string> {
  const text = await env.readText(path).catch((cause: unknown) => {
    if (cause instanceof CommandError) throw cause;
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

/** `show --all` compares the values in use, which may differ from those in the files. */
export async function differences(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { nodes } = await gather(cluster, deadlineMs);
  const replies = await Promise.all(nodes.map(async (node) => {
    const call = { method: "node.settings", params: {}, deadlineMs } as const;
    return "failed" in node ? node : { id: node.id, ...await callPeer(cluster, node.id, call) };
  }));
  const known = valuesIn(replies).map(({ id, settings }) => ({
    id,
    settings: new Map(settings.map((setting) => [`${setting.section}.${setting.key}`, setting])),
  }));
  const keys = [...new Set(known.flatMap(({ settings }) => [...settings.keys()]))];
  const rows = keys.map((key) => ({ key, own: known.map(({ settings }) => settings.get(key)) }))
    .filter(({ key, own }) => key !== "server.endpoint" && differ(own));
  const value = (setting: EffectiveSetting | undefined) => setting?.value ?? null;
  const table = (style: Style) => ({
    header: ["Setting", ...known.map(({ id }) => id)],
    rows: rows.map(({ key, own }) => style(key, own.map(value))),
  });
  return {
    ...rows.length === 0 ? { text: "All settings are the same on these nodes\n" } : {},
    table: table(documented),
    wide: table(released),
    value: {
      differences: rows.map(({ key, own }) => ({
        setting: key,
        values: Object.fromEntries(known.map(({ id }, index) => [id, value(own[index])])),
      })),
    },
    notes: failuresIn(replies).map((failure) => `Cannot read the settings of ${failure}`),
    complete: known.length === replies.length,
  };
}

/** A value that is derived on every node differs only because another setting does. */
function differ(own: readonly (EffectiveSetting | undefined)[]): boolean {
  const values = new Set(own.map((setting) => setting?.value ?? null));
  return values.size > 1 && own.some((setting) => setting?.origin !== "derived");
}
