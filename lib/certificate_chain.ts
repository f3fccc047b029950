/**
 * Verifies X.509 certificate chains, in addition to `node:tls`.
 *
 * If Deno's `node:tls` cannot parse a certificate of the chain, such as one of version 1, it only
 * compares issuer names, which anyone can copy. Every verified connection made with it must also
 * pass `peerProblem` before it sends anything. `fetch` is not affected.
 */
import {
  type BaseBlock,
  BitString,
  Boolean as AsnBoolean,
  Constructed,
  fromBER,
  Integer,
  ObjectIdentifier,
  OctetString,
} from "asn1js";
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

interface SignatureAlgorithm {
  /** Null for Ed25519. */
  readonly hash: string | null;
  /** Only for RSA-PSS. */
  readonly saltLength?: number;
}

const chainLengthMax = 8;
const tags = { version: 0, extensions: 3, pssHash: 0, pssSalt: 2 };
const contextSpecific = 3;
const rsaPss = "1.2.840.113549.1.1.10";
const hashes: ReadonlyMap<string, string | null> = new Map([
  // RSA
  ["1.2.840.113549.1.1.4", "md5"],
  ["1.2.840.113549.1.1.5", "sha1"],
  ["1.2.840.113549.1.1.11", "sha256"],
  ["1.2.840.113549.1.1.12", "sha384"],
  ["1.2.840.113549.1.1.13", "sha512"],
  // ECDSA
  ["1.2.840.10045.4.1", "sha1"],
  ["1.2.840.10045.4.3.2", "sha256"],
  ["1.2.840.10045.4.3.3", "sha384"],
  ["1.2.840.10045.4.3.4", "sha512"],
  // Ed25519
  ["1.3.101.112", null],
  // The hash parameter of RSA-PSS
  ["2.16.840.1.101.3.4.2.1", "sha256"],
  ["2.16.840.1.101.3.4.2.2", "sha384"],
  ["2.16.840.1.101.3.4.2.3", "sha512"],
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
    const chain: Chain = [
      leaf,
      ...intermediates.filter((issuer) => validityProblem(issuer) === null),
    ];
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

export function validityProblem(
  { validFrom, validTo }: Pick<X509Certificate, "validFrom" | "validTo">,
): string | null {
  const from = Date.parse(validFrom);
  const until = Date.parse(validTo);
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
    const isPss = certificate.raw.includes(
      Buffer.from(new ObjectIdentifier({ value: rsaPss }).toBER()),
    );
    return `${isPss ? "RSA-PSS keys" : "keys of this type"} are not supported: ${fix}`;
  }
}

/** As in the runtime, one unreadable CA does not invalidate the others of a bundle. */
export function parseAuthority(pem: string): X509Certificate[] {
  try {
    return [new X509Certificate(pem)];
  } catch {
    return [];
  }
}

export function presented(peer: PresentedCertificate | undefined): X509Certificate[] {
  const chain = new Set<PresentedCertificate>();
  // A self-signed certificate is its own issuer.
  for (let link = peer; link?.raw && !chain.has(link); link = link.issuerCertificate) {
    chain.add(link);
  }
  return [...chain].slice(0, chainLengthMax).map(({ raw }) => new X509Certificate(raw));
}

/** Deno's `X509Certificate.verify` lacks RSA-PSS and P-521. */
export async function isSignedBy(
  certificate: X509Certificate,
  issuer: X509Certificate,
): Promise<boolean> {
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
async function verifyP521(
  signed: Uint8Array,
  key: KeyObject,
  signature: Uint8Array,
): Promise<boolean> {
  const algorithm = { name: "ECDSA", namedCurve: "P-521", hash: "SHA-256" };
  const spki = new Uint8Array(key.export({ type: "spki", format: "der" }));
  const imported = await crypto.subtle.importKey("spki", spki, algorithm, false, ["verify"]);
  // Web Crypto takes the signature's two integers at a fixed width.
  const integerBytes = 66;
  const integers = childrenOf(fromBER(signature).result).filter((block) => block instanceof Integer)
    .map(({ valueBlock }) => valueBlock.valueHexView).flatMap((
      bytes,
    ) => [Buffer.alloc(integerBytes - bytes.length), bytes]);
  return await crypto.subtle.verify(
    algorithm,
    imported,
    Buffer.concat(integers),
    Buffer.from(signed),
  );
}

/** The parts of a certificate (RFC 5280, section 4.1) that `X509Certificate` does not expose. */
function fieldsOf({ raw }: X509Certificate) {
  const [body, algorithm, signature] = childrenOf(fromBER(raw).result);
  if (body === undefined || !(signature instanceof BitString)) {
    throw new Error("malformed certificate");
  }
  return {
    version1: tagged(body, tags.version) === undefined,
    signed: body.valueBeforeDecodeView,
    algorithm: algorithmOf(algorithm),
    signature: signature.valueBlock.valueHexView,
  };
}

export interface Extension {
  readonly critical: boolean;
  readonly value: BaseBlock;
}

/** By object identifier, such as "2.5.29.15". */
export function extensionsOf({ raw }: X509Certificate): ReadonlyMap<string, Extension> {
  const [body] = childrenOf(fromBER(raw).result);
  return new Map(
    childrenOf(tagged(body, tags.extensions)).flatMap((extension) => {
      const [id, ...rest] = childrenOf(extension);
      const content = rest.at(-1);
      if (!(id instanceof ObjectIdentifier && content instanceof OctetString)) return [];
      const critical = rest[0] instanceof AsnBoolean && rest[0].getValue();
      return [[id.getValue(), { critical, value: fromBER(content.getValue()).result }] as const];
    }),
  );
}

function algorithmOf(identifier: BaseBlock | undefined): SignatureAlgorithm {
  const [oid, parameters] = childrenOf(identifier);
  const id = oid instanceof ObjectIdentifier ? oid.getValue() : "";
  if (id !== rsaPss) {
    const hash = hashes.get(id);
    return { hash: hash === undefined ? `the algorithm ${id}` : hash };
  }
  const hash = tagged(parameters, tags.pssHash);
  const salt = tagged(parameters, tags.pssSalt);
  // The defaults are those of RFC 4055.
  return {
    hash: hash === undefined ? "sha1" : algorithmOf(hash).hash,
    saltLength: salt instanceof Integer ? salt.valueBlock.valueDec : 20,
  };
}

/** The value of an optional field. */
function tagged(parent: BaseBlock | undefined, tag: number): BaseBlock | undefined {
  const field = childrenOf(parent).find(({ idBlock }) =>
    idBlock.tagClass === contextSpecific && idBlock.tagNumber === tag
  );
  return childrenOf(field)[0];
}

export function childrenOf(parent: BaseBlock | undefined): readonly BaseBlock[] {
  return parent instanceof Constructed ? parent.valueBlock.value : [];
}
