/** The options that name a repository on a host without a configuration, and the parser of zoned times. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { parseZonedTime } from "../../backup/recovery/target.ts";
import type { RepositoryOptions } from "../../backup/repository/settings.ts";
import type { Tree } from "../arguments.ts";
import { parseWhen, type When } from "../when.ts";

/** What was given on the command line. It overrides [repository]. */
export type RepositoryFlags = Partial<RepositoryOptions>;

export function addRepositoryOptions(command: Tree): void {
  command.optionsGroup("Repository (default: [repository] of the configuration):")
    .option("--repository <url>", "Directory or s3://BUCKET/PREFIX")
    .option("--s3-endpoint <url>", "URL of the S3 service")
    .option("--s3-region <name>", "Region of the bucket")
    .option("--s3-virtual-hosted", "Put the bucket in the host name")
    .option("--s3-ca-file <file>", "Additional CAs of the S3 service")
    .option("--s3-credentials-file <file>", "AWS credentials file")
    .option("--s3-credentials-command <command>", "Command that prints the credentials")
    .option("--key-file <file>", "The age key of an encrypted repository");
}

export function repositoryFlagsOf(command: Tree): RepositoryFlags {
  const { repository: url, ...options }: Record<string, unknown> = command.opts();
  const names = [
    "url",
    "s3Endpoint",
    "s3Region",
    "s3VirtualHosted",
    "s3CaFile",
    "s3CredentialsFile",
    "s3CredentialsCommand",
    "keyFile",
  ];
  return Object.fromEntries(
    Object.entries({ ...options, url }).filter(([name, value]) =>
      names.includes(name) && value !== undefined
    ),
  );
}

export type TimeOrAge = Exclude<When, { readonly kind: "today" }>;

export function parseTimeOrAge(word: string): TimeOrAge {
  const age = parseWhen(word);
  if (age?.kind === "ago") return age;
  const at = parseZonedTime(word);
  if (at !== null) return { kind: "at", ms: at };
  throw new InvalidArgumentError(
    'Expected an unambiguous time with a zone, such as "2026-07-31 15:58:33Z", ' +
      '"2026-07-31 17:58:33+02:00" or "2026-07-31 17:58 Europe/Berlin", or an age such as "10m".',
  );
}
