/** Reads the certificate files that the configuration names, and checks that they work together. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { Config } from "../../config/config_shape.ts";
import {
  authoritiesOf,
  unsupportedAlgorithm,
  unsupportedKey,
  validityProblem,
} from "../../../lib/certificate_chain.ts";
import { pemCertificates } from "../../../lib/trust_store.ts";
import { readUserText, whyUnreadable } from "../../../lib/text_file.ts";

/** PEM texts. */
export interface TlsTexts {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface TlsFiles extends TlsTexts {
  /** True for `tls.mode = "require"`. */
  readonly required: boolean;
  /** Milliseconds since 1970: the earliest expiry in the certificate file. */
  readonly expiresAt: number;
  /** The expiry of the CA that signed the certificate. */
  readonly caExpiresAt: number;
}

export type TlsConfig = Omit<Config["tls"], "isTurnedOff">;

/** DER object identifiers. In Deno, `X509Certificate.keyUsage` omits the extended key usage. */
const identifiers = {
  extendedKeyUsage: "0603551d25",
  serverAuth: "06082b06010505070301",
  clientAuth: "06082b06010505070302",
};

/**
 * Null if TLS is off. Rejects with a message that names the file and the fix.
 *
 * @param host The name under which peers reach this agent; null for a command, which only calls.
 */
export async function loadTls(config: TlsConfig, host: string | null): Promise<TlsFiles | null> {
  if (config.mode === "off") return null;
  return checkTls(await readTls(config, host), config, host);
}

export async function readTls(config: TlsConfig, host: string | null): Promise<TlsTexts> {
  async function read(key: string, path: string): Promise<string> {
    try {
      const { mode } = await Deno.stat(path);
      if (key === "key-file" && ((mode ?? 0) & 0o077) !== 0) {
        throw new Error(`other users can read it: run chmod 600 ${path}`);
      }
      return await readUserText(path);
    } catch (error) {
      const missing = error instanceof Deno.errors.NotFound;
      throw unusable(
        key,
        path,
        missing ? `it does not exist: ${reissue(host)}` : whyUnreadable(error),
      );
    }
  }
  return {
    ca: await read("ca-file", config.caFile),
    cert: await read("cert-file", config.certFile),
    key: await read("key-file", config.keyFile),
  };
}

export async function checkTls(
  texts: TlsTexts,
  config: TlsConfig,
  host: string | null,
): Promise<TlsFiles> {
  const authorities = certificatesIn(texts.ca, "ca-file", config.caFile);
  const chain = certificatesIn(texts.cert, "cert-file", config.certFile);
  const [leaf] = chain;
  const problem = leafProblem(leaf, host) ?? chain.map(validityProblem).find(Boolean);
  if (problem) throw unusable("cert-file", config.certFile, `${problem}: ${reissue(host)}`);
  // The signature of a root certificate is never verified.
  const unsupported = chain.filter((certificate) =>
    certificate === leaf || !authorities.some((ca) => ca.subject === certificate.subject)
  )
    .map(unsupportedAlgorithm).find(Boolean);
  if (unsupported) throw unusable("cert-file", config.certFile, unsupported);
  const issuer = (await authoritiesOf(chain, authorities))
    .toSorted((a, b) => expiry(b) - expiry(a))[0];
  const named = issuer ??
    authorities.find((ca) => chain.some((certificate) => certificate.issuer === ca.subject));
  const unsupportedCa = named && unsupportedKey(named);
  if (unsupportedCa) throw unusable("ca-file", config.caFile, unsupportedCa);
  if (issuer === undefined) {
    const reason = `no CA in ${config.caFile} signed it: correct tls.ca-file, or append the ` +
      "intermediate certificates";
    throw unusable("cert-file", config.certFile, reason);
  }
  const outdated = validityProblem(issuer);
  if (outdated !== null) throw unusable("ca-file", config.caFile, `${outdated}: replace the CA`);
  const mismatch = keyProblem(texts.key, leaf);
  if (mismatch !== null) throw unusable("key-file", config.keyFile, mismatch);
  const expiresAt = Math.min(...chain.map(expiry));
  return { ...texts, required: config.mode === "require", expiresAt, caExpiresAt: expiry(issuer) };
}

function certificatesIn(text: string, key: string, path: string) {
  try {
    const [first = "", ...rest] = pemCertificates(text);
    return [new X509Certificate(first), ...rest.map((pem) => new X509Certificate(pem))] as const;
  } catch {
    throw unusable(key, path, "it does not contain valid PEM certificates");
  }
}

function leafProblem(leaf: X509Certificate, host: string | null): string | null {
  if (leaf.ca) return "its first certificate is a CA, not a host certificate";
  const needed = host === null ? ["clientAuth"] as const : ["serverAuth", "clientAuth"] as const;
  // A certificate without the extension may be used for anything.
  const has = (name: keyof typeof identifiers) => leaf.raw.includes(identifiers[name], 0, "hex");
  const missing = has("extendedKeyUsage") ? needed.find((usage) => !has(usage)) : undefined;
  if (missing !== undefined) return `its extended key usage lacks ${missing}`;
  if (host === null) return null;
  const names = leaf.subjectAltName ?? "";
  const matches = isIP(host) === 0
    ? names.includes("DNS:") && leaf.checkHost(host)
    : leaf.checkIP(host);
  return matches ? null : `its subject alternative names (${names || "none"}) lack ${host}`;
}

function keyProblem(pem: string, leaf: X509Certificate): string | null {
  try {
    return leaf.checkPrivateKey(createPrivateKey(pem)) ? null : "it does not match tls.cert-file";
  } catch {
    return "it is not an unencrypted PEM private key";
  }
}

function expiry({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

function reissue(host: string | null): string {
  return `run "xenon tls issue ${host ?? "HOST"}" on the host with the CA, and copy the files here`;
}

function unusable(key: string, path: string, reason: string): Error {
  return new Error(`Cannot use tls.${key} ${JSON.stringify(path)}: ${reason}`);
}
