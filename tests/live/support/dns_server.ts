/** A real Knot DNS server on loopback, with one zone that accepts updates signed by one key. */
import { waitFor } from "../../../sandbox/wait.ts";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { run } from "../../../lib/process.ts";
import { whyMissing } from "../../programs.ts";

export const recipes = new URL("../../../packaging/publish", import.meta.url).pathname;
export const zone = "example.test";
export const whyNoDns = whyMissing("knotd", "knot") ?? whyMissing("nsupdate", "bind9-dnsutils");

const deadlineMs = 30_000;

export class DnsServer implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-dns-" });
  readonly port = findFreePorts(1)[0] ?? 0;
  readonly keyFile = `${this.directory}/update.key`;
  #process: Deno.ChildProcess | null = null;

  /** `records` are extra lines of the zone file. */
  constructor(records: readonly string[] = []) {
    const secret = writeKey(this.keyFile);
    const write = (name: string, lines: readonly string[]) =>
      Deno.writeTextFileSync(`${this.directory}/${name}`, `${lines.join("\n")}\n`);
    const apex = ["@ SOA ns admin 1 3600 600 86400 5", "@ NS ns", "ns A 127.0.0.1"];
    write("zone", [`$ORIGIN ${zone}.`, "$TTL 60", ...apex, ...records]);
    write("knot.conf", [
      ...["server:", `  rundir: ${this.directory}`, `  listen: 127.0.0.1@${this.port}`],
      ...["  udp-workers: 1", "  tcp-workers: 1"],
      ...["database:", `  storage: ${this.directory}`],
      ...["key:", "  - id: xenon", "    algorithm: hmac-sha256", `    secret: ${secret}`],
      ...["acl:", "  - id: update", "    key: xenon", "    action: update"],
      ...["zone:", `  - domain: ${zone}`, `    file: ${this.directory}/zone`, "    acl: update"],
    ]);
  }

  /** The recipe's command line for a name in the zone. */
  recipe(label: string, keyFile = this.keyFile): readonly string[] {
    const options = { server: "127.0.0.1", port: this.port, zone, name: `${label}.${zone}` };
    const words = Object.entries(options).flatMap(([name, value]) => [`--${name}`, `${value}`]);
    return [`${recipes}/dns`, ...words, "--key", keyFile];
  }

  async start(): Promise<void> {
    const args = ["--config", `${this.directory}/knot.conf`];
    this.#process = new Deno.Command("knotd", { args, stdout: "null", stderr: "null" }).spawn();
    await waitFor(async () => await this.lookup("ns") === "127.0.0.1", "Knot DNS did not start");
  }

  async stop(): Promise<void> {
    const process = this.#process;
    this.#process = null;
    process?.kill("SIGTERM");
    await process?.status;
  }

  /** The records, one per line. The label "@" is the zone itself. */
  async lookup(label: string, type = "A"): Promise<string> {
    const name = label === "@" ? zone : `${label}.${zone}`;
    const command = ["dig", "@127.0.0.1", "-p", `${this.port}`, "+tcp", "+short", name, type];
    return (await run(command, { deadlineMs })).stdoutTail.trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    Deno.removeSync(this.directory, { recursive: true });
  }
}

/** Writes a new key in the format of tsig-keygen, and returns its secret. */
export function writeKey(path: string): string {
  const secret = crypto.getRandomValues(new Uint8Array(32)).toBase64();
  const text = `key "xenon" {\n  algorithm hmac-sha256;\n  secret "${secret}";\n};\n`;
  Deno.writeTextFileSync(path, text, { mode: 0o600 });
  return secret;
}
