/** A real sshd on a namespace host, with its own keys, configuration and known_hosts. */
import { waitFor } from "../../../sandbox/wait.ts";
import type { SshIdentity, SshTarget } from "../../../backup/physical/xtrabackup/ssh.ts";
import { startDetached } from "../../../lib/process.ts";
import type { Host } from "../../lab/hosts/network.ts";
import { must, signalOne } from "../../lab/hosts/cleanup.ts";

const program = "/usr/sbin/sshd";
const port = 22;
const upMs = 10_000;
/**
 * sshd's privilege separation directory, which the package creates only when the service starts.
 */
const privilegeDirectory = "/run/sshd";

/** Why sshd cannot run here, or null. */
export function whyNoSshd(): string | null {
  try {
    Deno.statSync(program);
    return null;
  } catch {
    return "run: apt-get install openssh-server openssh-client";
  }
}

/** The client keys of one lab. */
export class SshKeys {
  readonly directory: string;
  readonly key: string;
  readonly knownHosts: string;

  private constructor(directory: string) {
    this.directory = directory;
    this.key = `${directory}/id`;
    this.knownHosts = `${directory}/known_hosts`;
  }

  static async make(directory: string): Promise<SshKeys> {
    Deno.mkdirSync(directory, { recursive: true, mode: 0o700 });
    const keys = new SshKeys(directory);
    await makeKey(keys.key);
    Deno.writeTextFileSync(keys.knownHosts, "", { mode: 0o600 });
    return keys;
  }

  /** How a host logs in with these. */
  get identity(): SshIdentity {
    return { key: this.key, knownHosts: this.knownHosts, compress: false };
  }

  /** Learns the key of a host, as an operator does with ssh-keyscan. */
  know(sshd: Sshd): void {
    const [kind = "", key = ""] = Deno.readTextFileSync(`${sshd.hostKey}.pub`).split(" ");
    this.learn(`${sshd.place.host} ${kind} ${key}`);
  }

  learn(line: string): void {
    Deno.writeTextFileSync(this.knownHosts, `${line}\n`, { append: true });
  }

  forget(): void {
    Deno.writeTextFileSync(this.knownHosts, "");
  }
}

/** One sshd. It ends with its host, or when it is stopped. */
export class Sshd {
  readonly place: SshTarget;
  readonly hostKey: string;
  readonly #host: Host;
  readonly #directory: string;
  #pid = 0;

  constructor(host: Host, directory: string) {
    this.#host = host;
    this.#directory = directory;
    this.hostKey = `${directory}/host_key`;
    this.place = { user: "root", host: host.address, port };
  }

  /** Starts sshd, which accepts the client key. */
  async start(keys: SshKeys): Promise<void> {
    Deno.mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    Deno.mkdirSync(privilegeDirectory, { recursive: true, mode: 0o755 });
    if (!exists(this.hostKey)) await this.makeHostKey();
    Deno.copyFileSync(`${keys.key}.pub`, `${this.#directory}/authorized_keys`);
    const config = `${this.#directory}/sshd_config`;
    Deno.writeTextFileSync(config, this.#configText());
    const outputFile = `${this.#directory}/sshd.log`;
    const command = this.#host.command([program, "-D", "-e", "-f", config]);
    this.#pid = await startDetached(command, { outputFile });
    await waitFor(
      () => {
        const said = Deno.readTextFileSync(outputFile);
        return said.includes("Server listening");
      },
      () => Deno.readTextFileSync(outputFile),
      upMs,
    );
  }

  /** Generates a new host key. Call it before the start. */
  async makeHostKey(): Promise<void> {
    Deno.mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    await makeKey(this.hostKey);
  }

  /** Stops the listener; existing sessions continue. */
  async stop(): Promise<void> {
    signalOne(this.#pid, "SIGKILL");
    await waitFor(() => !exists(`/proc/${this.#pid}`), () => `sshd ${this.#pid} does not end`);
    Deno.removeSync(`${this.#directory}/sshd.log`);
  }

  #configText(): string {
    return [
      `Port ${port}`,
      `ListenAddress ${this.#host.address}`,
      `HostKey ${this.hostKey}`,
      `AuthorizedKeysFile ${this.#directory}/authorized_keys`,
      `PidFile ${this.#directory}/sshd.pid`,
      "UsePAM no",
      "StrictModes no",
      "PasswordAuthentication no",
      "KbdInteractiveAuthentication no",
      "PermitRootLogin prohibit-password",
      "UseDNS no",
      "",
    ].join("\n");
  }
}

async function makeKey(path: string): Promise<void> {
  await must(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "xenon test", "-f", path]);
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch {
    return false;
  }
}
