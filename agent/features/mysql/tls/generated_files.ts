/**
 * Creates and renews the certificate files that MySQL finds in its data directory. Keys are never
 * replaced, and a CA keeps its name and serial number, so clients with a copy of ca.pem still connect.
 */
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { createPrivateKey, createPublicKey, generateKeyPair, X509Certificate } from "node:crypto";
import { constants, lstat, open, rename, rm, stat } from "node:fs/promises";
import { promisify } from "node:util";
import { syncPath } from "../../../../lib/files.ts";
import { pemCertificates } from "../../../../lib/trust_store.ts";

const algorithm = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
const dayMs = 86_400_000;
const lifetimeMs = 3_650 * dayMs;
/** Such as `CN=MySQL_Server_8.4.3_Auto_Generated_CA_Certificate`. */
const generatedName = /^CN=MySQL_Server_\S+_Auto_Generated_(CA|Server)_Certificate$/;

/** Makes the files valid for at least `marginMs`. Changes nothing if an operator has issued one. */
export async function renewFiles(
  directory: string,
  marginMs: number,
): Promise<"renewed" | "valid" | "left"> {
  const path = (name: string) => `${directory}/${name}.pem`;
  const paths = ["ca", "ca-key", "server-cert", "server-key"].map(path);
  const entries = await Promise.all(paths.map((one) => lstat(one).catch(() => null)));
  if (entries.some((entry) => entry !== null && !entry.isFile())) return "left";
  const [caText, caKey, serverText, serverKey] = await Promise.all(paths.map(read));
  const [caPem, ...otherCas] = pemCertificates(caText ?? "");
  const [ca, server] = [caPem, pemCertificates(serverText ?? "")[0]]
    .map((pem) => pem === undefined ? undefined : new X509Certificate(pem));
  const isForeign = (text: string | undefined, certificate: X509Certificate | undefined) =>
    text !== undefined && !generatedName.test(certificate?.subject ?? "");
  if (isForeign(caText, ca) || isForeign(serverText, server)) return "left";
  const lasts = (ms: number) =>
    hasKey(server, serverKey) &&
    [ca, server].every((one) =>
      one && Date.parse(one.validFrom) <= Date.now() && Date.parse(one.validTo) > Date.now() + ms
    );
  if (lasts(marginMs)) return "valid";
  const keepsCa = hasKey(ca, caKey);
  // Another CA would break the clients that still work.
  if (!keepsCa && lasts(0)) return "left";

  const keyOf = async (name: string, pem: string | undefined) => {
    if (pem === undefined) await write(path(name), pem = await newKey(), 0o600);
    return await importKey(pem);
  };
  const caKeys = await keyOf("ca-key", caKey);
  const serverKeys = await keyOf("server-key", serverKey);
  const prefix = `CN=MySQL_Server_xenon${crypto.randomUUID().slice(0, 8)}_Auto_Generated`;
  const parse = (one?: X509Certificate) => one && new x509.X509Certificate(new Uint8Array(one.raw));
  const formerCa = keepsCa ? parse(ca) : undefined;
  const former = parse(server);
  const issuer = (ca || !caKey ? formerCa?.subjectName : former?.issuerName) ??
    `${prefix}_CA_Certificate`;
  // The period only grows, so a wrong clock cannot make a working certificate invalid.
  const dates = [Date.now() - dayMs, Date.now() + lifetimeMs]
    .concat([formerCa, former].flatMap((one) => one ? [+one.notBefore, +one.notAfter] : []));
  const common = {
    issuer,
    notBefore: new Date(Math.min(...dates)),
    notAfter: new Date(Math.max(...dates)),
    signingKey: caKeys.privateKey,
    signingAlgorithm: algorithm,
  };
  const newCa = await x509.X509CertificateGenerator.create({
    ...common,
    serialNumber: formerCa?.serialNumber ?? "01",
    subject: issuer,
    publicKey: caKeys.publicKey,
    extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
  });
  const newServer = await x509.X509CertificateGenerator.create({
    ...common,
    subject: former?.subjectName ?? `${prefix}_Server_Certificate`,
    publicKey: serverKeys.publicKey,
    extensions: [new x509.BasicConstraintsExtension(false, undefined, true)],
  });
  // The server verifies its clients with the other CAs.
  const authorities = [newCa.toString("pem"), ...keepsCa || !caPem ? [] : [caPem], ...otherCas];
  await write(path("ca"), `${authorities.join("\n")}\n`, 0o644);
  await write(path("server-cert"), `${newServer.toString("pem")}\n`, 0o644);
  return "renewed";

  /** An existing file keeps its owner and mode. A new one belongs to the directory's owner. */
  async function write(target: string, content: string, mode: number): Promise<void> {
    const entry = entries[paths.indexOf(target)];
    const { uid, gid } = entry ?? await stat(directory);
    const temporary = `${directory}/.xenon-certificate.new`;
    await rm(temporary, { force: true });
    await using file = await open(temporary, "wx", 0o600);
    await file.writeFile(content);
    const own = await file.stat();
    if (own.uid !== uid || own.gid !== gid && Deno.uid() === 0) await file.chown(uid, gid);
    await file.chmod(entry ? entry.mode & 0o777 : mode);
    await file.sync();
    await rename(temporary, target);
    await syncPath(directory);
  }
}

/** Like the writes, this follows no link, because the directory belongs to MySQL's user. */
async function read(path: string): Promise<string | undefined> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  await using file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error) => {
    if (error.code !== "ENOENT") throw error;
  }) ?? null;
  // MySQL ends its files with a NUL.
  return (await file?.readFile("utf8"))?.replaceAll("\0", "");
}

function hasKey(certificate: X509Certificate | undefined, key: string | undefined): boolean {
  return key !== undefined && certificate?.checkPrivateKey(createPrivateKey(key)) === true;
}

/** yaSSL reads only RSA keys in the format of PKCS #1. */
async function newKey(): Promise<string> {
  const { privateKey } = await promisify(generateKeyPair)("rsa", { modulusLength: 2_048 });
  return String(privateKey.export({ type: "pkcs1", format: "pem" }));
}

async function importKey(pem: string) {
  const der = new Uint8Array(createPrivateKey(pem).export({ type: "pkcs8", format: "der" }));
  return {
    privateKey: await crypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]),
    publicKey: new Uint8Array(createPublicKey(pem).export({ type: "spki", format: "der" })),
  };
}
