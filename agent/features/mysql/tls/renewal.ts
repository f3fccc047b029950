/** Gives the local server a certificate, unless the operator manages that or has turned TLS off. */
import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { validityProblem } from "../../../../lib/certificate_chain.ts";
import { mayExist } from "../../../../lib/files.ts";
import { messageOf } from "../../../../lib/text.ts";
import { pemCertificates } from "../../../../lib/trust_store.ts";
import { has } from "../../../../mysql/capabilities.ts";
import type { ServerCertificate } from "../../../../mysql/client/server_certificate.ts";
import { serverArguments } from "../../../../mysql/server/choose_process.ts";
import { readWritten } from "../../../../mysql/server/server_location.ts";
import { argumentsOf } from "../../../../mysql/server/server_process.ts";
import type { ServerVariables } from "../../../../mysql/server/server_variables.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import type { AgentContext } from "../../context.ts";
import { renewalMarginMs } from "./fixed_certificate.ts";
import { requiresTls } from "./member_certificates.ts";

const defaultFiles = { ssl_ca: "ca.pem", ssl_cert: "server-cert.pem", ssl_key: "server-key.pem" };
const reloadMs = 10_000;

/** The library is large, and rarely needed. */
async function renewFiles(directory: string, ms: number) {
  return await (await import("./generated_files.ts")).renewFiles(directory, ms);
}

/** Acts if `presented` is missing or about to expire. True if the server has loaded another. */
export async function renewOwnCertificate(
  { query, node, log, store }: Pick<AgentContext, "query" | "node" | "log" | "store">,
  presented: ServerCertificate,
): Promise<boolean> {
  const { facts, serverProcess } = node() ?? {};
  if (!facts || !serverProcess) return false;
  const { version, dataDirectory: directory } = facts;
  const reloads = has(version, "the reloading of certificates");
  if (presented.kind === "none") {
    // The next restart would turn TLS on for one member only, and the replicas would refuse the others.
    if (!reloads && !requiresTls(store)) return false;
    const args = serverArguments(argumentsOf(serverProcess.pid)) ?? [];
    const { options } = readWritten(args, `${version.major}.${version.minor}`);
    const isOff = /^(0|off|false)$/i.test(options.get("ssl") ?? "");
    if (isOff || options.has("skip-ssl") || options.has("disable-ssl")) return false;
  } else if (lasts(presented, renewalMarginMs)) return false;
  const rows = await query("SHOW GLOBAL VARIABLES");
  const variables = new Map(
    rows.map((row) => [text(row, "Variable_name"), text(row, "Value", "")]),
  );
  if (!usesDefaultFiles(variables, directory)) return false;
  const result = await renewFiles(directory, renewalMarginMs);
  if (result === "renewed") {
    log.write("info", `Renewed MySQL's TLS certificate in ${directory}`, {});
  }
  if (result === "left" || !reloads) return false;
  // Its next start finds these files by itself.
  if (!variables.get("ssl_cert")) {
    await query(
      "SET GLOBAL ssl_ca = 'ca.pem', GLOBAL ssl_cert = 'server-cert.pem', " +
        "GLOBAL ssl_key = 'server-key.pem'",
    );
  }
  await query("ALTER INSTANCE RELOAD TLS", reloadMs);
  return true;
}

/** Before a rebuilt server starts. Builds with yaSSL generate none for an empty data directory. */
export async function provideCertificate(
  { config, store, location, log }: Pick<AgentContext, "config" | "store" | "location" | "log">,
  readVariables: () => Promise<ServerVariables>,
): Promise<void> {
  const { dataDirectory: directory } = location;
  if (config.replication.transport.mode === "DISABLED" || !requiresTls(store)) return;
  if (await mayExist(`${directory}/${defaultFiles.ssl_cert}`)) return;
  try {
    const variables = await readVariables();
    const generates = /^(ON|TRUE)$/.test(variables.get("auto_generate_certs") ?? "");
    if (!generates && usesDefaultFiles(variables, directory)) await renewFiles(directory, 0);
  } catch (error) {
    log.write("warning", `Cannot create a TLS certificate for MySQL: ${messageOf(error)}`, {});
  }
}

function lasts(
  { chain, tlsEndsAt = Infinity }: { chain?: string | undefined; tlsEndsAt?: number },
  ms: number,
): boolean {
  if (tlsEndsAt <= Date.now() + ms) return false;
  return pemCertificates(chain ?? "").map((pem) => new X509Certificate(pem)).every((one) =>
    validityProblem(one) === null && Date.parse(one.validTo) > Date.now() + ms
  );
}

/** MySQL looks for the default files only if no option names a file or directory. */
function usesDefaultFiles(variables: ServerVariables, directory: string): boolean {
  if (variables.get("tls_version") === "" || variables.get("ssl") === "FALSE") return false;
  const isUnset = (name: string) => !variables.get(name);
  return [...Object.keys(defaultFiles), "ssl_capath", "ssl_crl", "ssl_crlpath"].every(isUnset) ||
    Object.entries(defaultFiles).every(([name, file]) =>
      resolve(directory, variables.get(name) ?? "") === resolve(directory, file)
    );
}
