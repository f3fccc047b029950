/** The TLS part of `xenon init`. */
import { tlsFileNames } from "../../agent/base/schemas/tls.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext, Setup } from "../ports.ts";
import { writeAuthority, writeCertificate } from "./certificates.ts";
import { AUTHORITY_DAYS, CERTIFICATE_DAYS } from "./command.ts";

export interface TlsSetupRequest {
  /** From --tls or --no-tls. */
  readonly wanted: boolean | undefined;
  /** This host's address, then the virtual IP. */
  readonly names: readonly string[];
  /** The certificates go into a directory beside this file. */
  readonly secretFile: string;
  readonly setup: Setup;
}

export interface TlsSetup {
  readonly settings: Readonly<Record<string, string>>;
  /** Creates the missing files, and returns lines for the operator. */
  write(): Promise<readonly string[]>;
}

const withoutTls: TlsSetup = {
  settings: {},
  write: () =>
    Promise.resolve([
      "TLS between the agents is off, and must be off on the other nodes too; see xenon help tls",
    ]),
};

/**
 * TLS is offered on the first host, and on any host that has a certificate or the CA. Without a
 * terminal it needs --tls or a certificate, so that existing scripts do not create a CA on each host.
 */
export async function planTls(request: TlsSetupRequest, around: CommandContext): Promise<TlsSetup> {
  const { wanted, names, secretFile, setup } = request;
  const dir = secretFile.replace(/[^/]*$/, "tls");
  const path = (name: keyof typeof tlsFileNames) => `${dir}/${tlsFileNames[name]}`;
  const exists = async (file: string) => await around.world.readText(file) !== undefined;
  const [hasCertificate, hasCa] = [await exists(path("cert")), await exists(path("caKey"))];
  const possible = hasCertificate || hasCa || !await exists(secretFile);
  const offered = async () =>
    !/^n/i.test(await setup.ask("Encrypt traffic between the agents with TLS? (empty for yes)"));
  if (!(wanted ?? (setup.interactive ? possible && await offered() : hasCertificate))) {
    return withoutTls;
  }
  if (!possible) {
    throw new CommandError(`This host has the cluster secret but no certificate in ${dir}`, {
      next: `run xenon tls issue ${names.join()} on the host with the CA and copy its files to ` +
        `${dir}; if the cluster has no CA yet, run xenon tls init --dir ${dir} here`,
    });
  }
  const files = { "tls.ca-file": path("ca"), "tls.cert-file": path("cert") };
  return {
    settings: { "tls.mode": "require", ...files, "tls.key-file": path("key") },
    async write() {
      if (hasCertificate) return [`Using the existing certificate in ${dir}`];
      if (!hasCa) await writeAuthority({ dir, days: AUTHORITY_DAYS }, around);
      await writeCertificate(
        { names, dir, out: dir, days: CERTIFICATE_DAYS, force: false },
        around,
      );
      return [
        `Created ${hasCa ? "" : "a CA and "}this host's certificate in ${dir}`,
        "Before xenon init on another node, issue its certificate here and copy it there:",
        `  xenon tls issue HOST --dir ${dir} && scp -rp ${dir}/HOST HOST:${dir}`,
      ];
    },
  };
}
