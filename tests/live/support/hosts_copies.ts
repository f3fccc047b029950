/**
 * A cluster on namespace hosts that can copy over ssh: each has an sshd, keys and the xtrabackup
 * stand-in.
 */
import { installStandin, whyNoStandin } from "../../fixtures/xtrabackup/install.ts";
import type { Host } from "./hosts.ts";
import { HostsLab } from "./hosts_lab.ts";
import { Sshd, SshKeys, whyNoSshd } from "./hosts_sshd.ts";
import { findMysqld } from "./lab.ts";

/** Why such a cluster cannot run here, or null. */
export async function whyNoCopies(): Promise<string | null> {
  return whyNoSshd() ?? await whyNoStandin();
}

export class CopyLab implements AsyncDisposable {
  readonly lab: HostsLab;
  readonly keys: SshKeys;
  readonly sshds: readonly Sshd[];
  readonly #started: Sshd[] = [];

  private constructor(lab: HostsLab, keys: SshKeys) {
    this.lab = lab;
    this.keys = keys;
    this.sshds = lab.network.hosts.map((host) =>
      new Sshd(host, `${lab.directory}/sshd-${host.name}`)
    );
  }

  static async open(): Promise<CopyLab> {
    const lab = await HostsLab.open(3, {
      moreConfig: backupSection,
      ownDisks: false,
      timing: "patient",
      // The stand-in for xtrabackup copies with that plugin.
      serverLines: ["require_secure_transport=ON", "plugin_load_add=mysql_clone.so"],
    });
    try {
      installStandin(toolDirectoryOf(lab.directory), await findMysqld());
      const copies = new CopyLab(lab, await SshKeys.make(`${lab.directory}/keys`));
      await copies.#start();
      return copies;
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Where xtrabackup and xbstream are, on all hosts. */
  get toolFolder(): string {
    return toolDirectoryOf(this.lab.directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const sshd of this.#started) await sshd.stop();
    await this.lab[Symbol.asyncDispose]();
  }

  async #start(): Promise<void> {
    for (const sshd of this.sshds) {
      await sshd.start(this.keys);
      this.#started.push(sshd);
      this.keys.know(sshd);
    }
  }
}

function toolDirectoryOf(directory: string): string {
  return `${directory}/bin`;
}

/** Everything that an agent needs for copies over ssh. */
export function backupSection({ address }: Host, directory: string): string {
  return [
    "[backup]",
    `ssh-host = "${address}"`,
    'ssh-user = "root"',
    `ssh-key = "${directory}/keys/id"`,
    `ssh-known-hosts = "${directory}/keys/known_hosts"`,
    `xtrabackup-bindir = "${toolDirectoryOf(directory)}"`,
    'backup-use-memory = "64MB"',
    "keep-count = 2",
    "",
  ].join("\n");
}
