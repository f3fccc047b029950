/** Writes the CA and the certificates, for `xenon tls` and `xenon init`. */
import { tlsFileNames } from "../../agent/schemas/tls.ts";
import { messageOf } from "../../lib/text.ts";
import { changeDeadlineMs } from "../calls/connect.ts";
import { CommandError } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import type { CommandContext, Setup } from "../ports.ts";
import { distributeCa } from "../../procedures/tls.ts";

export const AUTHORITY_DAYS = 3_650;

/** The longest validity that all browsers accept from a private CA. */
export const CERTIFICATE_DAYS = 825;

/** Never replaces a CA, because that would invalidate every certificate of the cluster. */
export async function writeAuthority(
  { dir, days }: { readonly dir: string; readonly days: number },
  { env, services }: CommandContext,
): Promise<void> {
  const certPath = `${dir}/${tlsFileNames.ca}`;
  const keyPath = `${dir}/${tlsFileNames.caKey}`;
  for (const path of [certPath, keyPath]) {
    if (await env.readText(path) === undefined) continue;
    throw new CommandError(`Cannot create a CA because ${path} exists`, {
      next: "use that CA with xenon tls issue, or choose another directory with --dir",
    });
  }
  const { cert, key } = await (await services.openAuthority()).createAuthority(days);
  await services.writePrivate(keyPath, key, { replace: false });
  await services.writePrivate(certPath, cert, { replace: false });
}

/** Returns the directory with the host's certificate, its key, and a copy of the CA certificate. */
export async function writeCertificate(
  { names, dir, out = `${dir}/${names[0]}`, days, force }: {
    readonly names: readonly string[];
    /** The directory of the CA. */
    readonly dir: string;
    /** Default: a subdirectory of `dir` with the first name. */
    readonly out?: string | undefined;
    readonly days: number;
    readonly force: boolean;
  },
  { env, services }: CommandContext,
): Promise<string> {
  const cert = await env.readText(`${dir}/${tlsFileNames.ca}`);
  const key = await env.readText(`${dir}/${tlsFileNames.caKey}`);
  if (cert === undefined || key === undefined) {
    throw new CommandError(`There is no CA in ${dir}: it needs ca.pem and ca.key`, {
      next: "run this on the host with the CA, pass --dir, or create a CA with xenon tls init",
    });
  }
  const paths = { cert: `${out}/${tlsFileNames.cert}`, key: `${out}/${tlsFileNames.key}` };
  for (const path of force ? [] : Object.values(paths)) {
    if (await env.readText(path) === undefined) continue;
    throw new CommandError(`${path} exists`, { next: "pass --force to replace it" });
  }
  const authority = await services.openAuthority();
  const issued = await authority.issueCertificate({ cert, key }, { names, days }).catch((error) => {
    throw new CommandError(`Cannot use the CA in ${dir}: ${messageOf(error)}`, {
      next: "check ca.pem and ca.key there",
    });
  });
  // An existing file may list further CAs, which the host must keep trusting.
  const trusted = await env.readText(`${out}/${tlsFileNames.ca}`);
  if (trusted?.includes(cert) !== true) {
    const all = trusted === undefined ? cert : `${trusted.trimEnd()}\n${cert}`;
    await services.writePrivate(`${out}/${tlsFileNames.ca}`, all, { replace: true });
  }
  await services.writePrivate(paths.key, issued.key, { replace: force });
  await services.writePrivate(paths.cert, issued.cert, { replace: force });
  return out;
}

/** Gives every reachable member this host's CA, or a new one, with its key. Returns a summary. */
export async function shareCa(
  context: CommandContext,
  { create }: { readonly create: boolean },
): Promise<string> {
  const { env, services } = context;
  const found = await findConfig(env, context.config);
  const ca = await services.readOwnCa(found) ??
    (create ? await (await services.openAuthority()).createAuthority(AUTHORITY_DAYS) : null);
  if (ca === null) {
    throw new CommandError("This host does not have the key of a CA that xenon created", {
      next: "run this on the host with ca.key; if the key is lost, pass --new-ca",
    });
  }
  const cluster = await services.openCluster(found);
  const { reached, missed } = await distributeCa(cluster, ca, changeDeadlineMs(context));
  return `The CA and its key are on ${reached.join(", ")}` +
    (missed.length === 0 ? "" : `. If ${missed.join(", ")} returns, run xenon tls share`);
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
export async function planTls(
  request: {
    /** From --tls or --no-tls. */
    readonly wanted: boolean | undefined;
    /** This host's address, then the virtual IP. */
    readonly names: readonly string[];
    /** The certificates go into a directory beside this file. */
    readonly secretFile: string;
    readonly setup: Setup;
  },
  context: CommandContext,
): Promise<TlsSetup> {
  const { wanted, names, secretFile, setup } = request;
  const dir = secretFile.replace(/[^/]*$/, "tls");
  const path = (name: keyof typeof tlsFileNames) => `${dir}/${tlsFileNames[name]}`;
  const exists = async (file: string) => await context.env.readText(file) !== undefined;
  const hasCertificate = await exists(path("cert"));
  const hasCa = await exists(path("caKey"));
  const possible = hasCertificate || hasCa || !await exists(secretFile);
  const offered = async () =>
    !/^n/i.test(await setup.ask("Encrypt traffic between the agents with TLS? (empty for yes)"));
  const choice = wanted ?? (setup.interactive && possible ? await offered() : undefined);
  if (choice === false) return { ...withoutTls, settings: { "tls.mode": "off" } };
  if (choice === undefined && !hasCertificate) return withoutTls;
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
      if (!hasCa) await writeAuthority({ dir, days: AUTHORITY_DAYS }, context);
      await writeCertificate(
        { names, dir, out: dir, days: CERTIFICATE_DAYS, force: false },
        context,
      );
      return [
        `Created ${hasCa ? "" : "a CA and "}this host's certificate in ${dir}`,
      ];
    },
  };
}
