/** S3 credentials come from the configured file or command only: no environment, no metadata service. */
import { AwsClient } from "aws4fetch";
import * as v from "valibot";
import { describeEnd, run, succeeded } from "../../lib/process.ts";
import type { S3Location } from "./settings.ts";
import { readUserText } from "../../lib/text_file.ts";

const commandMs = 30_000;
const keepMs = 300_000;
const expiryMarginMs = 60_000;
/** The pause after a renewal that has failed, or has returned credentials that are about to expire. */
const renewAgainMs = 10_000;
/** The exit codes of sh for a command that it cannot run or find. */
const mistakeCodes = [126, 127];

/** The output of an AWS `credential_process`. */
const processSchema = v.object({
  AccessKeyId: v.string(),
  SecretAccessKey: v.string(),
  SessionToken: v.nullish(v.string()),
  Expiration: v.nullish(v.string()),
});

/** The command has failed in a way that may pass. */
export class CommandFailure extends Error {}

interface Held {
  readonly client: AwsClient;
  /** In milliseconds since 1970. */
  readonly expiresAt: number;
}

/** Renews the credentials early, and keeps using them while that fails and they are valid. */
export class S3Credentials {
  readonly #location: S3Location;
  #held: Held | null = null;
  #renewAt = 0;
  /** Concurrent requests share one run of the command. */
  #renewal: Promise<Held> | null = null;

  constructor(location: S3Location) {
    this.#location = location;
  }

  async signer(): Promise<AwsClient> {
    const valid = this.#valid();
    if (valid !== null && Date.now() < this.#renewAt) return valid.client;
    this.#renewal ??= this.#renew().finally(() => this.#renewal = null);
    return (await this.#renewal).client;
  }

  /** The next request reads them again. */
  renewSoon(): void {
    this.#renewAt = 0;
  }

  /** The server no longer accepts them. */
  discard(): void {
    this.#held = null;
  }

  #valid(): Held | null {
    return Date.now() < (this.#held?.expiresAt ?? 0) ? this.#held : null;
  }

  async #renew(): Promise<Held> {
    try {
      const held = await readCredentials(this.#location);
      const dueMs = Math.min(keepMs, held.expiresAt - expiryMarginMs - Date.now());
      this.#renewAt = Date.now() + Math.max(renewAgainMs, dueMs);
      return this.#held = held;
    } catch (error) {
      const valid = this.#valid();
      if (valid === null) throw error;
      this.#renewAt = Date.now() + renewAgainMs;
      return valid;
    }
  }
}

/** Has room for the profiles of many accounts. */
const fileBytesMax = 256 * 1024;

async function readCredentials({ credentials: source, region }: S3Location): Promise<Held> {
  const name = "file" in source ? source.file : "the output of s3-credentials-command";
  const text = "file" in source
    ? await readUserText(source.file, fileBytesMax)
    : await output(source.command);
  const found = fromJson(text) ?? fromIni(text);
  if (found === null) {
    throw new Error(
      `No S3 credentials in ${name}: expected the lines aws_access_key_id = ... and ` +
        "aws_secret_access_key = ..., or the JSON of an AWS credential_process",
    );
  }
  const client = new AwsClient({
    accessKeyId: found.AccessKeyId,
    secretAccessKey: found.SecretAccessKey,
    ...found.SessionToken ? { sessionToken: found.SessionToken } : {},
    service: "s3",
    region,
  });
  return { client, expiresAt: Date.parse(found.Expiration ?? "") || Infinity };
}

/** The command and its output may hold secrets, so the error quotes neither. */
async function output(command: string): Promise<string> {
  const result = await run(["sh", "-s"], { stdin: command, deadlineMs: commandMs });
  if (succeeded(result)) return result.stdoutTail;
  const isMistake = result.ended.how === "exit" && mistakeCodes.includes(result.ended.code);
  const message = `s3-credentials-command ${describeEnd(result, { timed: false })}: ` +
    "run it by hand to see its error";
  throw isMistake ? new Error(message) : new CommandFailure(message);
}

type Found = v.InferOutput<typeof processSchema>;

function fromJson(text: string): Found | null {
  try {
    return v.parse(processSchema, JSON.parse(text));
  } catch {
    return null;
  }
}

/** Reads the profile "default" of an AWS credentials file, or else its first profile. */
function fromIni(text: string): Found | null {
  const profiles = text.split(/^(?=\s*\[)/m).filter((part) => /aws_access_key_id/i.test(part));
  const profile = profiles.find((part) => /^\s*\[default\]/.test(part)) ?? profiles[0] ?? "";
  const value = (key: string) =>
    new RegExp(`^\\s*${key}[ \\t]*=[ \\t]*(\\S+)`, "im").exec(profile)?.[1];
  const AccessKeyId = value("aws_access_key_id");
  const SecretAccessKey = value("aws_secret_access_key");
  if (AccessKeyId === undefined || SecretAccessKey === undefined) return null;
  return { AccessKeyId, SecretAccessKey, SessionToken: value("aws_session_token") };
}
