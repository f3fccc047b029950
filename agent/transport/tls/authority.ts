/** Creates a certificate authority and issues host certificates, with P-256 keys. */
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { CA_NAME } from "../../schemas/tls.ts";

/** PEM texts. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const dayMs = 86_400_000;
/** macOS and iOS refuse a server certificate with a longer validity. */
const appleDaysMax = 825;
const { digitalSignature, keyCertSign, cRLSign } = x509.KeyUsageFlags;

export async function createAuthority(days: number): Promise<KeyPair> {
  const keys = await newKeys();
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    // Unique, so that two CAs can be in one file while one replaces the other.
    name: `${CA_NAME}${crypto.randomUUID().slice(0, 8)}`,
    ...validity(Date.now(), days),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(keyCertSign | cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return await toPem(cert, keys);
}

/** The certificate is valid for servers and clients. `authority.cert` may list several CAs. */
export async function issueCertificate(
  authority: KeyPair,
  { names, days, issuedAt = Date.now() }: {
    /** IP addresses and DNS names. The first is also the common name. */
    readonly names: readonly string[];
    readonly days: number;
    /** Default: now. */
    readonly issuedAt?: number;
  },
): Promise<KeyPair> {
  const { issuer, signingKey } = await openAuthority(authority);
  const keys = await newKeys();
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const cert = await x509.X509CertificateGenerator.create({
    subject: [{ CN: names.slice(0, 1) }],
    issuer: issuer.subjectName,
    ...validity(issuedAt, days),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value } as const)),
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return await toPem(cert, keys);
}

async function openAuthority({ cert, key }: KeyPair) {
  const privateKey = createPrivateKey(key);
  if (privateKey.asymmetricKeyDetails?.namedCurve !== "prime256v1") {
    throw new Error(
      "the CA key is not a P-256 key: issue the certificate with that CA's own tools",
    );
  }
  const issuer = x509.PemConverter.decode(cert).map((der) => new x509.X509Certificate(der))
    .find((certificate) =>
      new X509Certificate(certificate.toString("pem")).checkPrivateKey(privateKey)
    );
  if (issuer === undefined) throw new Error("the CA key does not belong to the CA certificate");
  if (issuer.notAfter.getTime() < Date.now()) throw new Error("the CA certificate has expired");
  const der = new Uint8Array(privateKey.export({ type: "pkcs8", format: "der" }));
  const signingKey = await crypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
  return { issuer, signingKey };
}

function newKeys(): Promise<CryptoKeyPair> {
  return crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
}

/** Starts a day early, to tolerate hosts whose clocks are behind. */
function validity(from: number, days: number) {
  // The early day must not take a certificate over the limit, which counts its last second too.
  const lifetimeMs = Math.min(
    (days + 1) * dayMs,
    days > appleDaysMax ? Infinity : appleDaysMax * dayMs - 1_000,
  );
  return { notBefore: new Date(from - dayMs), notAfter: new Date(from - dayMs + lifetimeMs) };
}

async function toPem(cert: x509.X509Certificate, keys: CryptoKeyPair): Promise<KeyPair> {
  const key = await crypto.subtle.exportKey("pkcs8", keys.privateKey);
  return {
    cert: `${cert.toString("pem")}\n`,
    key: `${x509.PemConverter.encode(key, "PRIVATE KEY")}\n`,
  };
}
