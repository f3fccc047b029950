/** The CAs that are trusted for services outside the cluster, such as S3 and webhooks. */
import { X509Certificate } from "node:crypto";
import { readUserBytes, readUserText, whyUnreadable } from "./text_file.ts";

/** The bundles of Debian, Red Hat and SUSE, which include the CAs that an administrator added. */
const systemBundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
];

/** The PEM certificates in a text, without keys and comments. */
export function pemCertificates(text: string): string[] {
  return text.replace(/(?:TRUSTED|X509) (?=CERTIFICATE-)/g, "").match(
    /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g,
  ) ?? [];
}

/**
 * A client for `fetch` that trusts the public CAs, the system's store and `caFile`. The caller
 * closes it.
 *
 * @param key The configuration key of `caFile`, for the error.
 */
export async function openHttpsClient(
  caFile: string | null,
  key: string,
  { http2 = true } = {},
): Promise<Deno.HttpClient> {
  const configured = caFile === null ? [] : await readCaFile(caFile, key);
  return Deno.createHttpClient({ caCerts: [...await readSystemStore(), ...configured], http2 });
}

/** Rejects unless the file holds valid certificates. */
export async function readCaFile(path: string, key: string): Promise<string[]> {
  try {
    const certificates = pemCertificates(await readUserText(path));
    if (certificates.length === 0) throw new Error("it contains no certificate");
    return certificates.map((pem) => new X509Certificate(pem).toString());
  } catch (error) {
    throw new Error(
      `Cannot use ${key} ${JSON.stringify(path)}: ${whyUnreadable(error)}. ` +
        "Name a file with CA certificates in PEM format",
    );
  }
}

/** As in OpenSSL, SSL_CERT_FILE replaces the distribution's bundle. */
async function readSystemStore(): Promise<string[]> {
  const override = Deno.env.get("SSL_CERT_FILE");
  for (const path of override ? [override] : systemBundles) {
    const bytes = await readUserBytes(path).catch(() => null);
    if (bytes !== null) return pemCertificates(bytes.toString());
  }
  return [];
}
