/** The conditions that OpenSSL puts on the extensions in a server's chain (RFC 5280, section 4.2). */
import { type BaseBlock, BitString, Integer, ObjectIdentifier } from "asn1js";
import { Buffer } from "node:buffer";
import type { X509Certificate } from "node:crypto";
import { childrenOf, extensionsOf } from "./certificate_chain.ts";

const ids = {
  subjectKey: "2.5.29.14",
  keyUsage: "2.5.29.15",
  alternativeName: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  authorityKey: "2.5.29.35",
  extendedKeyUsage: "2.5.29.37",
  netscapeType: "2.16.840.1.113730.1.1",
} as const;
const serverAuth = "1.3.6.1.5.5.7.3.1";
/** Name constraints, address and AS blocks, and proxies. They apply even if they are not critical. */
const restrictions = ["2.5.29.30", "1.3.6.1.5.5.7.1.7", "1.3.6.1.5.5.7.1.8", "1.3.6.1.5.5.7.1.14"];

/** Of each extension's first byte, one of these bits must be set. */
const neededBits = {
  server: { [ids.keyUsage]: 0xa8, [ids.netscapeType]: 0x40 },
  issuer: { [ids.keyUsage]: 0x04, [ids.netscapeType]: 0x04 },
} as const;

/** `depth` is 0 for the server's certificate. A root is its own issuer. */
export function extensionProblem(
  certificate: X509Certificate,
  { depth, issuer }: { readonly depth: number; readonly issuer: X509Certificate },
): string | null {
  const extensions = extensionsOf(certificate);
  const partsOf = (id: string) => childrenOf(extensions.get(id)?.value);
  for (const [id, { critical }] of extensions) {
    const isUnknown = critical && !Object.values<string>(ids).includes(id);
    if (isUnknown || restrictions.includes(id)) return `it has the extension ${id}`;
  }
  const lacksBits = Object.entries(neededBits[depth === 0 ? "server" : "issuer"]).some(
    ([id, bits]) => {
      const value = extensions.get(id)?.value;
      return value instanceof BitString && ((value.valueBlock.valueHexView[0] ?? 0) & bits) === 0;
    },
  );
  const lacksPurpose = extensions.has(ids.extendedKeyUsage) &&
    !partsOf(ids.extendedKeyUsage).some((id) =>
      id instanceof ObjectIdentifier && id.getValue() === serverAuth
    );
  if (lacksBits || lacksPurpose) return "its key usage does not allow that";
  const pathLength = partsOf(ids.basicConstraints).find((part) => part instanceof Integer);
  if (pathLength !== undefined && depth - 1 > pathLength.valueBlock.valueDec) {
    return "it allows fewer intermediate CAs";
  }
  return namesIssuer(partsOf(ids.authorityKey), issuer)
    ? null
    : "it was issued with another certificate of its CA";
}

/** The parts of an authority key identifier have the tags 0 for the key, and 2 for the serial number. */
function namesIssuer(parts: readonly BaseBlock[], issuer: X509Certificate): boolean {
  const [key, serial] = [0, 2].map((tag) =>
    contentOf(parts.find(({ idBlock }) => idBlock.tagNumber === tag))
  );
  const ownKey = contentOf(extensionsOf(issuer).get(ids.subjectKey)?.value);
  return (!key || !ownKey || key === ownKey) &&
    (!serial || BigInt(`0x${serial}`) === BigInt(`0x${issuer.serialNumber}`));
}

function contentOf(block: BaseBlock | undefined): string {
  if (block === undefined) return "";
  return Buffer.from(block.valueBeforeDecodeView).subarray(-block.lenBlock.length).toString("hex");
}
