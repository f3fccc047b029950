/** A real S3 server for tests and benchmarks: SeaweedFS or MinIO, with authentication and without telemetry. */
import { AwsClient } from "aws4fetch";
import { nullOnTimeout, waitFor } from "../../sandbox/wait.ts";
import { createHash } from "node:crypto";
import type { RepositoryOptions } from "../../backup/repository/settings.ts";
import { run, succeeded } from "../../lib/process.ts";
import { AgentProcess } from "../../sandbox/agent_process.ts";
import { findFreePorts } from "../../sandbox/sandbox.ts";

const script = new URL("../../packaging/fetch_s3_server.sh", import.meta.url).pathname;
const bucket = "backups";
const startMs = 120_000;

/** The bucket on MinIO has versioning and Object Lock. */
type Kind = "seaweedfs" | "minio";

const objectLock =
  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
  "<Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";

/** The path of the program, or why it is not available. */
export async function findS3Server(kind: Kind): Promise<
  { readonly program: string; readonly missing: string | null }
> {
  const result = await run([script, kind], { deadlineMs: 600_000 });
  return {
    program: result.stdoutTail.trim(),
    missing: succeeded(result) ? null : result.stderrTail.trim(),
  };
}

export class S3Server implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-s3-" });
  readonly credentialsFile = `${this.directory}/credentials`;
  readonly keys = { accessKeyId: "xenon", secretAccessKey: crypto.randomUUID() };
  readonly #ports = findFreePorts(8);
  readonly endpoint: string;
  #process: AgentProcess | null = null;

  private constructor(readonly address: string) {
    this.endpoint = `http://${address}:${this.#ports[0]}`;
  }

  /** For hosts in network namespaces, pass the `ownAddress` of their network. */
  static async start(
    program: string,
    kind: Kind = "seaweedfs",
    address = "127.0.0.1",
  ): Promise<S3Server> {
    // S3 requests honour http_proxy, here and in child processes.
    for (const name of ["no_proxy", "NO_PROXY"]) Deno.env.set(name, `127.0.0.1,${address}`);
    const server = new S3Server(address);
    try {
      await server.#start(program, kind);
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  options(prefix: string): RepositoryOptions {
    return {
      url: `s3://${bucket}/${prefix}`,
      s3Endpoint: this.endpoint,
      s3Region: "us-east-1",
      s3CredentialsFile: this.credentialsFile,
      s3CredentialsCommand: "",
      keyFile: "",
      bandwidthMegabytes: 0,
    };
  }

  /** SIGSTOP makes it accept connections and never answer; SIGCONT ends the outage. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#process?.signal(signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process?.signal("SIGKILL");
    await this.#process?.waitGone(startMs);
    await Deno.remove(this.directory, { recursive: true });
  }

  async #start(program: string, kind: Kind): Promise<void> {
    const { directory, keys: { accessKeyId: accessKey, secretAccessKey: secretKey } } = this;
    const credentials =
      `[default]\naws_access_key_id = ${accessKey}\naws_secret_access_key = ${secretKey}\n`;
    await Deno.writeTextFile(this.credentialsFile, credentials, { mode: 0o600 });
    const command = await (kind === "minio" ? this.#minio(program) : this.#seaweedfs(program));
    this.#process = await AgentProcess.start(command, { outputFile: `${directory}/log` });
    // The server listens before it can store anything.
    const ready = await nullOnTimeout(waitFor(async () => {
      if (!this.#process?.alive) return "exited";
      const locked = kind === "minio";
      await this.#put(bucket, null, locked ? { "X-Amz-Bucket-Object-Lock-Enabled": "true" } : {});
      if (locked && !await this.#put(`${bucket}?object-lock`, objectLock)) return null;
      return await this.#put(`${bucket}/ready`, "x".repeat(4_096));
    }));
    if (ready === true) return;
    const log = await Deno.readTextFile(`${directory}/log`);
    throw new Deno.errors.TimedOut(`The S3 server did not start: ${log.slice(-1_000)}`);
  }

  async #seaweedfs(program: string): Promise<readonly string[]> {
    const { directory, keys: { accessKeyId: accessKey, secretAccessKey: secretKey } } = this;
    const identity = { name: "xenon", credentials: [{ accessKey, secretKey }], actions: ["Admin"] };
    await Deno.writeTextFile(`${directory}/s3.json`, JSON.stringify({ identities: [identity] }));
    const ports = ["s3", "master", "volume", "filer"].flatMap((
      name,
    ) => [`${name}.port`, `${name}.port.grpc`]);
    return [
      program,
      "-logtostderr",
      "server",
      `-dir=${directory}`,
      "-ip=127.0.0.1",
      "-ip.bind=127.0.0.1",
      "-master.telemetry=false",
      "-master.peers=none",
      "-master.volumeSizeLimitMB=4096",
      "-volume.max=100",
      "-s3",
      `-s3.ip.bind=${this.address}`,
      `-s3.config=${directory}/s3.json`,
      "-s3.port.iceberg=0",
      `-s3.localSocket=${directory}/s3.sock`,
      `-filer.localSocket=${directory}/filer.sock`,
      ...ports.map((name, index) => `-${name}=${this.#ports[index]}`),
    ];
  }

  async #minio(program: string): Promise<readonly string[]> {
    const { directory, keys } = this;
    await Deno.writeTextFile(`${directory}/secret`, keys.secretAccessKey, { mode: 0o600 });
    return [
      "env",
      "MINIO_UPDATE=off",
      "MINIO_BROWSER=off",
      `MINIO_ROOT_USER=${keys.accessKeyId}`,
      `MINIO_ROOT_PASSWORD_FILE=${directory}/secret`,
      program,
      "server",
      "--quiet",
      `--address=${this.address}:${this.#ports[0]}`,
      `--certs-dir=${directory}/certs`,
      `${directory}/data`,
    ];
  }

  async #put(path: string, body: string | null, headers = {}): Promise<boolean> {
    const client = new AwsClient({ ...this.keys, service: "s3", region: "us-east-1", retries: 0 });
    const request = {
      method: "PUT",
      body,
      headers: { ...headers, "Content-MD5": createHash("md5").update(body ?? "").digest("base64") },
      signal: AbortSignal.timeout(10_000),
    };
    const response = await client.fetch(`${this.endpoint}/${path}`, request).catch(() => null);
    await response?.body?.cancel();
    return response?.ok ?? false;
  }
}
