/**
 * Verifies X.509 certificate chains, in addition to `node:tls`.
 *
 * If Deno's `node:tls` cannot parse a certificate of the chain, such as one of version 1, it only
 * compares issuer names, which anyone can copy. Every verified connection made with it must also
 * pass `peerProblem` before it sends anything. `fetch` is not affected.
 */
import { Buffer } from "node:buffer";
import { constants, type KeyObject, verify, X509Certificate } from "node:crypto";
import { pemCertificates } from "./trust_store.ts";

/** The host's certificate, then intermediates in any order. */
export type Chain = readonly [X509Certificate, ...X509Certificate[]];

/** The result of `getPeerCertificate(true)`. */
export interface PresentedCertificate {
  readonly raw: Buffer;
  readonly issuerCertificate?: PresentedCertificate;
}

export interface Trust {
  /** CA certificates as PEM. */
  readonly ca: string;
  /** `node:tls` does not check that the peer has the private key of a version 1 certificate. */
  readonly allowVersion1?: boolean;
}

interface Element {
  readonly tag: number;
  readonly encoded: Buffer;
  readonly content: Buffer;
}

interface SignatureAlgorithm {
  /** Null for Ed25519. */
  readonly hash: string | null;
  /** Only for RSA-PSS. */
  readonly saltLength?: number;
}

const chainLengthMax = 8;
const tags = { version: 0xa0, pssHash: 0xa0, pssSalt: 0xa2 };
/** Object identifiers, as hexadecimal DER. */
const rsaPss = "2a864886f70d01010a";
const hashes: ReadonlyMap<string, string | null> = new Map([
  // RSA
  ["2a864886f70d010104", "md5"],
  ["2a864886f70d010105", "sha1"],
  ["2a864886f70d01010b", "sha256"],
  ["2a864886f70d01010c", "sha384"],
  ["2a864886f70d01010d", "sha512"],
  // ECDSA
  ["2a8648ce3d0401", "sha1"],
  ["2a8648ce3d040302", "sha256"],
  ["2a8648ce3d040303", "sha384"],
  ["2a8648ce3d040304", "sha512"],
  // Ed25519
  ["2b6570", null],
  // The hash parameter of RSA-PSS
  ["608648016503040201", "sha256"],
  ["608648016503040202", "sha384"],
  ["608648016503040203", "sha512"],
]);
const hashBytes: Readonly<Record<string, number>> = { sha256: 32, sha384: 48, sha512: 64 };
const curves = ["prime256v1", "secp384r1", "secp521r1"];

/** Why the peer of a completed handshake is not trusted; null if it is. Names are not checked. */
export async function peerProblem(
  peer: PresentedCertificate,
  { ca, allowVersion1 = false }: Trust,
): Promise<string | null> {
  try {
    const [leaf, ...intermediates] = presented(peer);
    if (leaf === undefined) return "the peer sent no certificate";
    if (!allowVersion1 && fieldsOf(leaf).version1) {
      return "the certificate has X.509 version 1: reissue it with a subject alternative name";
    }
    const outdated = validityProblem(leaf);
    if (outdated !== null) return `the certificate is invalid: ${outdated}`;
    const chain: Chain = [leaf, ...intermediates.filter((one) => validityProblem(one) === null)];
    const authorities = pemCertificates(ca).flatMap(parseAuthority);
    if (authorities.some(({ raw }) => raw.equals(leaf.raw))) return null;
    if ((await authoritiesOf(chain, authorities)).length > 0) return null;
    return unsupportedAlgorithm(leaf) ?? "no trusted CA signed the certificate";
  } catch {
    return "the certificate is malformed";
  }
}

/** Those of `authorities` that signed the host's certificate, directly or through intermediates. */
export async function authoritiesOf(
  [leaf, ...intermediates]: Chain,
  authorities: readonly X509Certificate[],
): Promise<X509Certificate[]> {
  const issuers = [...intermediates.filter(({ ca }) => ca), ...authorities];
  // The iteration includes the certificates that it adds.
  const reached = new Set([leaf]);
  for (const certificate of reached) {
    if (authorities.includes(certificate)) continue;
    for (const issuer of issuers) {
      if (!reached.has(issuer) && await isSignedBy(certificate, issuer)) reached.add(issuer);
    }
  }
  return authorities.filter((ca) => reached.has(ca));
}

export function validityProblem({ validFrom, validTo }: X509Certificate): string | null {
  const [from, until] = [Date.parse(validFrom), Date.parse(validTo)];
  if (until < Date.now()) return `it expired at ${new Date(until).toISOString()}`;
  if (from <= Date.now()) return null;
  return `it is not valid before ${new Date(from).toISOString()} (check this host's clock)`;
}

/** Names a key or signature that the runtime's TLS library refuses. */
export function unsupportedAlgorithm(certificate: X509Certificate): string | null {
  const { hash, saltLength } = fieldsOf(certificate).algorithm;
  if (hash !== null && !(hash in hashBytes)) {
    return `signatures with ${hash} are not supported: use RSA or ECDSA with SHA-256, SHA-384 or SHA-512`;
  }
  if (hash !== null && saltLength !== undefined && saltLength !== hashBytes[hash]) {
    return `RSA-PSS signatures with a salt of ${saltLength} bytes are not supported: sign with ` +
      "-sigopt rsa_pss_saltlen:digest";
  }
  return unsupportedKey(certificate);
}

export function unsupportedKey(certificate: X509Certificate): string | null {
  const fix = "use RSA with 2048 to 8192 bits, P-256, P-384, P-521 or Ed25519";
  try {
    const { asymmetricKeyType: type, asymmetricKeyDetails } = certificate.publicKey;
    const { namedCurve, modulusLength: bits = 0 } = asymmetricKeyDetails ?? {};
    if (type === "ed25519" || curves.includes(namedCurve ?? "")) return null;
    if (type === "rsa" && bits >= 2048 && bits <= 8192) return null;
    const name = type === "rsa" ? `${bits}-bit RSA` : namedCurve ?? type?.toUpperCase();
    return `${name} keys are not supported: ${fix}`;
  } catch {
    const isPss = certificate.raw.includes(rsaPss, 0, "hex");
    return `${isPss ? "RSA-PSS keys" : "keys of this type"} are not supported: ${fix}`;
  }
}

/** As in the runtime, one unreadable CA does not invalidate the others of a bundle. */
function parseAuthority(pem: string): X509Certificate[] {
  try {
    return [new X509Certificate(pem)];
  } catch {
    return [];
  }
}

function presented(peer: PresentedCertificate | undefined): X509Certificate[] {
  const chain = new Set<PresentedCertificate>();
  // A self-signed certificate is its own issuer.
  for (let one = peer; one?.raw && !chain.has(one); one = one.issuerCertificate) chain.add(one);
  return [...chain].slice(0, chainLengthMax).map(({ raw }) => new X509Certificate(raw));
}

/** Deno's `X509Certificate.verify` lacks RSA-PSS and P-521. */
async function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): Promise<boolean> {
  if (certificate.issuer !== issuer.subject) return false;
  const { signed, signature, algorithm: { hash, saltLength } } = fieldsOf(certificate);
  if (hash !== null && !(hash in hashBytes)) return false;
  const pss = saltLength !== undefined && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
  try {
    const key = issuer.publicKey;
    if (hash === "sha256" && key.asymmetricKeyDetails?.namedCurve === "secp521r1") {
      return await verifyP521(signed, key, signature);
    }
    return verify(hash, signed, { key, ...pss }, signature);
  } catch {
    // The issuer's key is of another type than the signature.
    return false;
  }
}

/** Deno supports P-521 with SHA-256, which is OpenSSL's default, only in Web Crypto. */
async function verifyP521(signed: Buffer, key: KeyObject, signature: Buffer): Promise<boolean> {
  const algorithm = { name: "ECDSA", namedCurve: "P-521", hash: "SHA-256" };
  const spki = new Uint8Array(key.export({ type: "spki", format: "der" }));
  const imported = await crypto.subtle.importKey("spki", spki, algorithm, false, ["verify"]);
  // Web Crypto takes the signature's two integers at a fixed width.
  const integerBytes = 66;
  const integers = childrenOf(childrenOf({ content: signature })[0])
    .flatMap(({ content }) => [Buffer.alloc(integerBytes - content.length), content]);
  return await crypto.subtle.verify(
    algorithm,
    imported,
    Buffer.concat(integers),
    Buffer.from(signed),
  );
}

/** The parts of a certificate (RFC 5280, section 4.1) that `X509Certificate` does not expose. */
function fieldsOf({ raw }: X509Certificate) {
  const [body, algorithm, signature] = childrenOf(childrenOf({ content: raw })[0]);
  if (body === undefined || signature === undefined) throw new Error("malformed certificate");
  return {
    version1: body.content[0] !== tags.version,
    signed: body.encoded,
    algorithm: algorithmOf(algorithm),
    // A bit string starts with the number of unused bits.
    signature: signature.content.subarray(1),
  };
}

function algorithmOf(identifier: Element | undefined): SignatureAlgorithm {
  const [oid, parameters] = childrenOf(identifier);
  const id = oid?.content.toString("hex") ?? "";
  if (id !== rsaPss) {
    const hash = hashes.get(id);
    return { hash: hash === undefined ? `the algorithm 0x${id}` : hash };
  }
  const [hash, salt] = [tags.pssHash, tags.pssSalt].map((wanted) =>
    childrenOf(childrenOf(parameters).find(({ tag }) => tag === wanted))[0]
  );
  // The defaults are those of RFC 4055.
  return {
    hash: hash === undefined ? "sha1" : algorithmOf(hash).hash,
    saltLength: salt?.content.readUIntBE(0, salt.content.length) ?? 20,
  };
}

/** Splits the content of a DER element. */
function childrenOf(parent: Pick<Element, "content"> | undefined): Element[] {
  const children: Element[] = [];
  for (let rest = parent?.content ?? Buffer.alloc(0); rest.length > 0;) {
    const [tag, first] = [rest.readUInt8(0), rest.readUInt8(1)];
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = 2 + lengthBytes;
    const end = start + (first < 0x80 ? first : rest.readUIntBE(2, lengthBytes));
    children.push({ tag, encoded: rest.subarray(0, end), content: rest.subarray(start, end) });
    rest = rest.subarray(end);
  }
  return children;
}
