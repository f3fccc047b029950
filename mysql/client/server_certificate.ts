/**
 * Checks a MySQL server against certificates that were learned beforehand, and finds the CA with which
 * mysqld can do the same. A chain is PEM text: the server's certificate first, then issuers in any order.
 */
import type { X509Certificate } from "node:crypto";
import { cacheLast } from "../../lib/cache_last.ts";
import {
  authoritiesOf,
  isSignedBy,
  parseAuthority,
  unsupportedAlgorithm,
  validityProblem,
} from "../../lib/certificate_chain.ts";
import { extensionProblem } from "../../lib/certificate_extensions.ts";
import { pemCertificates } from "../../lib/trust_store.ts";

/** What a server offers to a client. */
export type ServerCertificate =
  | { readonly kind: "chain"; readonly chain: string }
  /** TLS is off. */
  | { readonly kind: "none" }
  /** TLS is on, but only with protocols or keys that the runtime lacks. */
  | {
    readonly kind: "unreadable";
    /** From its files. */
    readonly chain?: string | undefined;
    /** The date from which it fails every handshake. Only its own agent knows this. */
    readonly tlsEndsAt?: number;
  };

/** `ca` is the content of a CA file. */
export type Verification = { readonly ca: string } | { readonly problem: string };

/**
 * Whether the server has the pinned certificate, or another one from the pinned issuers. Dates do not
 * matter, because the pin and not the signature identifies the server.
 */
export async function matchesPin(chain: string, pinned: string): Promise<boolean> {
  const [leaf, ...intermediates] = certificatesIn(chain);
  const [known, ...issuers] = certificatesIn(pinned);
  if (leaf === undefined || known === undefined) return false;
  return leaf.raw.equals(known.raw) ||
    (await authoritiesOf([leaf, ...intermediates], issuers)).length > 0;
}

/**
 * A certificate that mysqld rejects would stop replication, so this accepts only what OpenSSL does
 * at its usual security levels: a valid chain that ends with a self-signed certificate.
 */
export async function verificationOf(chain: string): Promise<Verification> {
  const path = await examine(chain);
  if (path === undefined) return { problem: "the server does not have the certificate of its CA" };
  for (const [depth, link] of path.entries()) {
    const problem = validityProblem(link) ?? link.problem;
    if (problem !== null) return { problem: depth === 0 ? problem : `its CA: ${problem}` };
  }
  return { ca: path.slice(Math.min(1, path.length - 1)).map(({ pem }) => pem).join("") };
}

/** What does not depend on the time. A replica asks at every poll. */
const examine = cacheLast(async (chain: string) =>
  (await pathToRoot(certificatesIn(chain)))?.map((certificate, depth, path) => ({
    pem: pemOf(certificate),
    validFrom: certificate.validFrom,
    validTo: certificate.validTo,
    problem: problemOf(certificate, depth, path[depth + 1] ?? certificate),
  }))
);

/** The certificate and those of its issuers that are in either text. */
export function completeChain(chain: string, authorities: string): Promise<string> {
  return pathIn(chain + authorities).then((path) => path ?? chain);
}

const pathIn = cacheLast(async (text: string) =>
  (await pathToRoot(certificatesIn(text)))?.map(pemOf).join("")
);

export function pemOf(certificate: X509Certificate): string {
  return `${certificate.toString().trim()}\n`;
}

function certificatesIn(text: string): readonly X509Certificate[] {
  return pemCertificates(text).flatMap(parseAuthority);
}

/** From the first certificate to a self-signed one; null if an issuer is missing. */
async function pathToRoot(
  [leaf, ...others]: readonly X509Certificate[],
): Promise<readonly X509Certificate[] | null> {
  if (leaf === undefined) return null;
  if (await isSignedBy(leaf, leaf)) return [leaf];
  for (const issuer of others) {
    if (!await isSignedBy(leaf, issuer)) continue;
    const rest = await pathToRoot([issuer, ...others.filter((other) => other !== issuer)]);
    if (rest !== null) return [leaf, ...rest];
  }
  return null;
}

/** `depth` is 0 for the server's own certificate. A root is its own issuer. */
function problemOf(
  certificate: X509Certificate,
  depth: number,
  issuer: X509Certificate,
): string | null {
  if (issuer !== certificate && certificate.subject === certificate.issuer) {
    return "it has the same name as its issuer";
  }
  if (depth > 0 && !certificate.ca) return "it is not marked as a CA";
  return unsupportedAlgorithm(certificate) ??
    extensionProblem(certificate, { depth, issuer });
}
