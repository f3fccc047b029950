/** The key of the cluster's own CA. Members keep it beside `tls.ca-file`, so any of them can issue certificates. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { dirname } from "node:path";
import { replaceInPlace, unlessMissing, writeAtomically } from "../../../lib/files.ts";
import { pemCertificates } from "../../../lib/trust_store.ts";
import type { Config } from "../../config/config_shape.ts";
import { CA_NAME, tlsFileNames } from "../../schemas/tls.ts";
import type { KeyPair } from "./authority.ts";
import { readUserText } from "../../../lib/text_file.ts";

/** Null without a usable key. The key of a CA that xenon did not create is never passed on. */
export async function readOwnCa(tls: Config["tls"]): Promise<KeyPair | null> {
  try {
    const key = await readUserText(keyPath(tls));
    const cert = pemCertificates(await readUserText(tls.caFile)).find((pem) => {
      const certificate = new X509Certificate(pem);
      return certificate.subject.startsWith(CA_NAME) &&
        certificate.checkPrivateKey(createPrivateKey(key));
    });
    return cert === undefined ? null : { cert, key };
  } catch {
    return null;
  }
}

/** Trusts the CA in addition to the present ones, and stores its key. Never replaces another key. */
export async function storeCa(tls: Config["tls"], { cert, key }: KeyPair): Promise<void> {
  const trusted = await readUserText(tls.caFile);
  if (!trusted.includes(cert.trim())) {
    await replaceInPlace(tls.caFile, `${trusted.trimEnd()}\n${cert.trim()}\n`);
  }
  const path = keyPath(tls);
  const present = await unlessMissing(readUserText(path));
  if (present === null) await writeAtomically(path, key, { replace: false });
  else if (present !== key) throw new Error(`${path} is the key of another CA: move it away`);
}

function keyPath({ caFile }: Config["tls"]): string {
  return `${dirname(caFile)}/${tlsFileNames.caKey}`;
}
