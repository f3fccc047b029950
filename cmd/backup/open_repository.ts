/** Finds the repository of a command, from its options and from the configuration if there is one. */
import { type Config, repositorySettings } from "../../agent/base/config/config_shape.ts";
import { describeConfigMessage, parseConfig } from "../../agent/base/config/config.ts";
import {
  optionsProblem,
  type RepositorySettings,
  settingsOf,
} from "../../backup/repository/settings.ts";
import { CommandError, exitCodes } from "../exit.ts";
import { invalidConfigError, lookForConfig } from "../lookup.ts";
import type { CommonOptions } from "../options.ts";
import type { World } from "../ports.ts";
import type { RepositoryFlags } from "./repository_options.ts";

/** Null on a host without a configuration. */
export async function optionalConfig(world: World, common: CommonOptions): Promise<Config | null> {
  const { found } = await lookForConfig(world, common.config);
  if (found === null) return null;
  const read = parseConfig(found.text);
  if (read.kind !== "wrong") return read.config;
  const details = read.problems.map((problem) => describeConfigMessage(found.path, problem));
  throw invalidConfigError(found.path, details.length, details);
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
  const base = flags.url === undefined || flags.url === configured.url ? configured : unset;
  const replacesLogin = flags.s3CredentialsFile !== undefined ||
    flags.s3CredentialsCommand !== undefined;
  const options = {
    ...base,
    ...replacesLogin && { s3CredentialsFile: "", s3CredentialsCommand: "" },
    ...flags,
  };
  if (options.url === "") {
    throw new CommandError("No backup repository is configured", {
      next: "set url in [repository] on every member, or name one with --repository",
    });
  }
  const problem = optionsProblem(options);
  if (problem === null) return settingsOf(options);
  const option = problem.key === "url" ? "repository" : problem.key;
  throw new CommandError(`--${option} ${problem.fix}`, {
    next: "correct the option",
    code: exitCodes.usage,
  });
}
