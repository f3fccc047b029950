/** Writes the files of `xenon tls init` and `xenon tls issue`. `xenon init` uses this too. */
import { tlsFileNames } from "../../agent/base/schemas/tls.ts";
import { messageOf } from "../../lib/text.ts";
import { CommandError } from "../exit.ts";
import type { CommandContext } from "../ports.ts";
import type { IssueRequest } from "./command.ts";

/** Never replaces a CA, because that would invalidate every certificate of the cluster. */
export async function writeAuthority(
  { dir, days }: { readonly dir: string; readonly days: number },
  { world, programs }: CommandContext,
): Promise<void> {
  const [certPath, keyPath] = [`${dir}/${tlsFileNames.ca}`, `${dir}/${tlsFileNames.caKey}`];
  for (const path of [certPath, keyPath]) {
    if (await world.readText(path) === undefined) continue;
    throw new CommandError(`Cannot create a CA because ${path} exists`, {
      next: "use that CA with xenon tls issue, or choose another directory with --dir",
    });
  }
  const { cert, key } = await (await programs.openAuthority()).createAuthority(days);
  await programs.writePrivate(keyPath, key, { replace: false });
  await programs.writePrivate(certPath, cert, { replace: false });
}

/** Returns the directory with the host's certificate, its key, and a copy of the CA certificate. */
export async function writeCertificate(
  { names, dir, out = `${dir}/${names[0]}`, days, force }: IssueRequest,
  { world, programs }: CommandContext,
): Promise<string> {
  const cert = await world.readText(`${dir}/${tlsFileNames.ca}`);
  const key = await world.readText(`${dir}/${tlsFileNames.caKey}`);
  if (cert === undefined || key === undefined) {
    throw new CommandError(`There is no CA in ${dir}: it needs ca.pem and ca.key`, {
      next: "run this on the host with the CA, pass --dir, or create a CA with xenon tls init",
    });
  }
  const paths = { cert: `${out}/${tlsFileNames.cert}`, key: `${out}/${tlsFileNames.key}` };
  for (const path of force ? [] : Object.values(paths)) {
    if (await world.readText(path) === undefined) continue;
    throw new CommandError(`${path} exists`, { next: "pass --force to replace it" });
  }
  const authority = await programs.openAuthority();
  const issued = await authority.issueCertificate({ cert, key }, { names, days }).catch((error) => {
    throw new CommandError(`Cannot use the CA in ${dir}: ${messageOf(error)}`, {
      next: "check ca.pem and ca.key there",
    });
  });
  // An existing file may list further CAs, which the host must keep trusting.
  const trusted = await world.readText(`${out}/${tlsFileNames.ca}`);
  if (trusted?.includes(cert) !== true) {
    const all = trusted === undefined ? cert : `${trusted.trimEnd()}\n${cert}`;
    await programs.writePrivate(`${out}/${tlsFileNames.ca}`, all, { replace: true });
  }
  await programs.writePrivate(paths.key, issued.key, { replace: force });
  await programs.writePrivate(paths.cert, issued.cert, { replace: force });
  return out;
}
