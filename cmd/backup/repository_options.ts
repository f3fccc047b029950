/** Finds the repository of a command, from its options and from the configuration if there is one. */
import {
  type Command,
  InvalidArgumentError,
  Option,
  type OptionValues,
} from "@commander-js/extra-typings";
import { type Config, repositorySettings } from "../../agent/config/config_shape.ts";
import { parseZonedTime } from "../../backup/restore/target.ts";
import {
  optionsProblem,
  type RepositoryOptions,
  type RepositorySettings,
  settingsOf,
} from "../../backup/repository/settings.ts";
import { parseDottedName, quotingAdvice } from "../../mysql/sql/names.ts";
import { CommandError, exitCodes } from "../exit.ts";
import { parseWhen, unitOf, type When } from "../when.ts";
import {
  type CommandLine,
  integerBetween,
  type OptionsOf,
  outputOption,
  parseTime,
} from "../arguments.ts";

/** The options that override [repository]. */
export type RepositoryFlags = Partial<Omit<RepositoryOptions, "url">> & {
  readonly repository?: string;
};

export function withRepositoryOptions<Args extends unknown[], Options extends OptionValues>(
  line: Command<Args, Options>,
) {
  const group = line.optionsGroup("Repository (default: [repository] of the configuration):")
    .option("--repository <url>", "Directory or s3://BUCKET/PREFIX");
  return withAccessOptions(group)
    .option("--s3-credentials-command <command>", "Command that prints the credentials");
}

export function setupOptions(line: CommandLine) {
  return withAccessOptions(line.argument("<url>", "Shared directory or s3://BUCKET/PREFIX"))
    .addOption(new Option("--no-encryption", "Store the data unencrypted").conflicts("keyFile"))
    .option("--yes", "Replace existing settings without asking", false);
}

export type SetupOptions = ReturnType<ReturnType<typeof setupOptions>["opts"]>;

function withAccessOptions<Args extends unknown[], Options extends OptionValues>(
  line: Command<Args, Options>,
) {
  return line
    .option("--s3-endpoint <url>", "URL of the S3 service")
    .option("--s3-region <name>", "Region of the bucket")
    .option("--s3-virtual-hosted", "Put the bucket in the host name")
    .option("--s3-ca-file <file>", "Additional CAs of the S3 service")
    .option("--s3-credentials-file <file>", "AWS credentials file")
    .option("--key-file <file>", "The age key of an encrypted repository");
}

export function findOptions(line: CommandLine) {
  const own = line
    .option("--table <name>", "Transactions that change TABLE or DATABASE.TABLE", checkTable)
    .option("--text <text>", "Statements that contain this text")
    .option(
      "--min-rows <count>",
      "Transactions that change at least this many rows, or an unknown number",
      integerBetween(0, 1e12),
    )
    .option(
      "--since <time>",
      'A time, local unless it has a zone, or an age such as "2h"',
      parseExactTime,
    )
    .option("--until <time>", 'A time, or an age such as "10m"', parseExactTime)
    .option("--limit <count>", "Maximum number of matches", integerBetween(1, 100_000), 20)
    .addOption(outputOption());
  return withRepositoryOptions(own);
}

function checkTable(text: string): string {
  if (parseDottedName(text).length > 0) return text;
  throw new InvalidArgumentError(`Expected one TABLE or DATABASE.TABLE. ${quotingAdvice(text)}`);
}

export type FindOptions = OptionsOf<typeof findOptions>;

/** A time with a zone keeps its microseconds. One without is this host's local time. */
export function parseExactTime(text: string): When {
  const ms = parseZonedTime(text);
  return ms === null ? parseTime(text) : { kind: "at", ms, unitMs: unitOf(text) };
}

export function parseTimeOrAge(argument: string): When {
  const age = parseWhen(argument);
  if (age?.kind === "ago") return age;
  const at = parseZonedTime(argument);
  if (at !== null) return { kind: "at", ms: at, unitMs: unitOf(argument) };
  throw new InvalidArgumentError(
    'Expected an unambiguous time with a zone, such as "2026-07-31 15:58:33Z", ' +
      '"2026-07-31 17:58:33+02:00" or "2026-07-31 17:58 Europe/Berlin", or an age such as "10m".',
  );
}

const unset = {
  url: "",
  s3Endpoint: "",
  s3Region: "us-east-1",
  s3CredentialsFile: "",
  s3CredentialsCommand: "",
  keyFile: "",
  bandwidthMegabytes: 0,
};

export function settingsFor(flags: RepositoryFlags, config: Config | null): RepositorySettings {
  const configured = config !== null && repositorySettings(config) !== null
    ? config.repository
    : unset;
  // The configured key and credentials belong to the configured repository only.
  const url = flags.repository ?? configured.url;
  const base = url === configured.url ? configured : unset;
  const replacesLogin = flags.s3CredentialsFile !== undefined ||
    flags.s3CredentialsCommand !== undefined;
  const options = {
    ...base,
    ...replacesLogin && { s3CredentialsFile: "", s3CredentialsCommand: "" },
    ...flags,
    url,
  };
  if (options.url === "") {
    throw new CommandError("No backup repository is configured", {
      next: "run xenon backup setup URL, or name one with --repository",
    });
  }
  return checkedSettings(options, "--repository");
}

export function checkedSettings(options: RepositoryOptions, urlName: string): RepositorySettings {
  const problem = optionsProblem(options);
  if (problem === null) return settingsOf(options);
  const option = problem.key === "url" ? urlName : `--${problem.key}`;
  throw new CommandError(`${option} ${problem.fix}`, {
    next: "correct the option",
    code: exitCodes.usage,
  });
}
