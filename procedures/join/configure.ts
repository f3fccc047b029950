/** The first step of `xenon join`: redeems the token, and writes the secrets, the certificate and the configuration. */
import { lookup } from "node:dns/promises";
import { dirname } from "node:path";
import { quoteAccount } from "../../mysql/sql/quote.ts";
import { parseEndpoint } from "../../agent/config/endpoint.ts";
import { type ListedAddress, sameAddress } from "../../agent/config/ip_address.ts";
import { RunningConfig } from "../../agent/config/running_config.ts";
import { renderSettings, type TomlValue } from "../../agent/config/toml_text.ts";
import type { Grant } from "../../agent/schemas/join.ts";
import { tlsFileNames } from "../../agent/schemas/tls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import {
  type JoinToken,
  newPrivateKey,
  redeemToken,
  TokenRefused,
} from "../../agent/operations/join/exchange.ts";
import { inheritedFiles, isInherited } from "../../agent/operations/join/grant.ts";
import { HandshakeError } from "../../agent/transport/http/transport.ts";
import type { Observer, PrivateFiles, ProcedureClock } from "../ports.ts";
import type { JoinGoal } from "../../agent/diagnosis/cluster/join_facts.ts";
import type { JoinEvent, Joining, JoinProgress } from "./ports.ts";

export type Settings = Record<string, TomlValue>;

export interface Configuring extends Observer<JoinEvent> {
  /** Of the configuration file. */
  readonly path: string;
  /** `interface` is for the virtual IP; by default it is that of the token's address. */
  readonly request: Pick<JoinGoal, "witness" | "idle"> & { readonly interface?: string };
  readonly progress: JoinProgress;
  readonly clock: Pick<ProcedureClock, "date">;
  readonly files: PrivateFiles;
  /** Every address of every interface. */
  readonly addresses: () => Promise<readonly ListedAddress[]>;
  /** Writes a certificate and its key into `dir`, signed by the CA there. */
  readonly issueCertificate: (names: string[], dir: string) => Promise<unknown>;
  /** The settings of the local MySQL with the cluster's account; null if that cannot log in. */
  readonly tryClusterLogin: (user: string, passwordFile?: string) => Promise<Settings | null>;
  /** The same with the operator's account. Rejects if that cannot log in. */
  readonly requireOwnLogin: () => Promise<Settings>;
}

export const sameToken = "repeat xenon join with the same token";
/** A new certificate is valid from a day earlier. */
const clockDifferenceMsMax = 23 * 3_600_000;

/** Returns this host's address. The configuration is written last: a host with one needs no token. */
export async function configureHost(
  token: JoinToken,
  context: Configuring,
): Promise<ListedAddress> {
  const { path, request, progress, files, clock, notify } = context;
  const host = parseEndpoint(token.node)?.host ?? "";
  const own = await ownAddress(host, context);
  const { privateKey = newPrivateKey() } = progress.state;
  await progress.update({ privateKey });
  const grant = await redeem(token, privateKey, clock.date);
  const inherited = Object.entries(grant.settings).filter(([key]) =>
    isInherited(key) && isNeeded(key, request)
  );
  const shared = { ...Object.fromEntries(inherited), ...await writeFiles(grant, context) };
  const vip = shared["vip.address"];
  const text = render({
    ...request.witness ? { ...shared, "raft.witness": true } : await withServer(shared, context),
    // With this key, agents of every release refuse to make the host a voter.
    ...request.idle && { "raft.super-idle": true },
    ...await writeTls(grant, vip ? [host, String(vip)] : [host], context),
    ...vip && { "vip.interface": request.interface ?? own.interface },
    "server.endpoint": token.node,
  });
  // An earlier join of this host may have left its progress.
  const earlier = { replace: undefined, idle: undefined, founders: undefined };
  const noCopy = { copyAfter: undefined, copied: undefined };
  const contacts = [token.issuer, ...grant.members];
  await progress.update({ ...earlier, ...noCopy, contacts, prepared: false });
  await files.write(path, text, { replace: false });
  await progress.update({ privateKey: undefined });
  notify({ kind: "configured", path, node: token.node, issuer: token.issuer });
  return own;
}

/** With a wrong clock, this host would reject the members' certificates, or they the one that it issues. */
export async function redeem(
  token: JoinToken,
  privateKey: string,
  date: () => number,
): Promise<Grant> {
  const clock = `this host's clock, which shows ${new Date(date()).toISOString()}`;
  const grant = await redeemToken(token, privateKey).catch((cause) => {
    const next = redemptionAdvice(cause, token, clock);
    throw new Refusal(`Cannot join through ${token.issuer}`, { cause, next });
  });
  const { ca, date: theirs } = grant;
  if (ca === null || Math.abs(theirs - date()) < clockDifferenceMsMax) return grant;
  throw new Refusal(
    `The time on ${token.issuer} is ${new Date(theirs).toISOString()}, far from ${clock}`,
    {
      next: `correct the wrong clock, and ${sameToken}`,
    },
  );
}

function redemptionAdvice(cause: unknown, { node }: JoinToken, clock: string): string {
  if (cause instanceof TokenRefused) return `get a new token with xenon invite ${node} on a member`;
  if (cause instanceof HandshakeError) {
    return `compare ${clock}, with the dates of xenon tls status on a member, and ${sameToken}`;
  }
  return `check that its agent runs and no firewall blocks its port, and ${sameToken}`;
}

/** A witness has no virtual IP and takes no backups, so it stores no key to the repository. */
function isNeeded(key: string, { witness }: Configuring["request"]): boolean {
  return !(witness && /^(vip|repository)\./.test(key));
}

/** Also keeps a token that was pasted on the wrong host from being used up. */
async function ownAddress(host: string, context: Configuring): Promise<ListedAddress> {
  const resolved = await lookup(host, { all: true }).catch(() => []);
  const addresses = await context.addresses();
  const own = addresses.find((listed) =>
    resolved.some((it) => sameAddress(listed.address, it.address))
  );
  if (own !== undefined) return own;
  const known = addresses.map(({ address }) => address).join(", ");
  throw new Refusal(`The token is for ${host}, but this host has the addresses ${known}`, {
    next: "use this host's token, or run xenon invite with its address on a member. " +
      "A host behind NAT cannot use a token: set it up with xenon init and xenon cluster add",
  });
}

async function writeFiles({ files }: Grant, context: Configuring): Promise<Settings> {
  const settings: Settings = {};
  for (const [key, name] of inheritedFiles) {
    if (files[key] && isNeeded(key, context.request)) {
      settings[key] = await writeBeside(name, files[key], context);
    }
  }
  return settings;
}

/** Returns the path. An existing file may be the only copy of a key, so it is never replaced. */
async function writeBeside(name: string, text: string, context: Configuring): Promise<string> {
  const path = `${dirname(context.path)}/${name}`;
  const present = await context.files.read(path);
  if (present === undefined) await context.files.write(path, text, { replace: false });
  else if (present.trimEnd() !== text.trimEnd()) {
    throw new Refusal(`${path} exists and differs from the cluster's`, {
      next: `move it away, and ${sameToken}`,
    });
  }
  return path;
}

async function writeTls({ ca }: Grant, names: string[], context: Configuring): Promise<Settings> {
  if (ca === null) return {};
  const dir = `${dirname(context.path)}/tls`;
  const certFile = `${dir}/${tlsFileNames.cert}`;
  const keyFile = `${dir}/${tlsFileNames.key}`;
  const caFile = `${dir}/${tlsFileNames.ca}`;
  if (ca.key !== null) await writeBeside(`tls/${tlsFileNames.caKey}`, ca.key, context);
  await context.files.write(caFile, ca.cert, { replace: true });
  if (await context.files.read(certFile) === undefined) {
    if (ca.key === null) {
      throw new Refusal("This host has no certificate, and no member has the CA key", {
        next: `put one for ${names[0]} into ${certFile} and ${keyFile}, and ${sameToken}`,
      });
    }
    await context.issueCertificate(names, dir);
  }
  return { "tls.ca-file": caFile, "tls.cert-file": certFile, "tls.key-file": keyFile };
}

/**
 * Adds the settings of the local MySQL. A copy of the data brings the cluster's accounts, so the
 * agent uses the cluster's login where it can.
 */
async function withServer(shared: Settings, context: Configuring): Promise<Settings> {
  const { progress, notify } = context;
  const { "mysql.admin": admin = "root", "mysql.passwd-file": file, ...others } = shared;
  const common = await context.tryClusterLogin(String(admin), file?.toString());
  if (common !== null) return { ...others, ...common };
  const own = await context.requireOwnLogin();
  const ownAdmin = own["mysql.admin"];
  if (file !== undefined) {
    await progress.update({ login: { user: String(admin), file: String(file) } });
  } else if (ownAdmin !== admin) {
    notify({ kind: "login_differs", shared: String(admin), own: String(ownAdmin) });
  }
  return { ...others, ...own };
}

/**
 * Creates the cluster's account on a server that has no data to keep, and configures the agent to
 * use it.
 */
export async function useClusterLogin(joining: Joining): Promise<void> {
  const { settings, progress, notify } = joining;
  const { login } = progress.state;
  if (login === undefined) return;
  const account = quoteAccount(login.user, "localhost");
  const password = await joining.login.readPassword(login.file);
  const kept = new RunningConfig(settings).given().filter(([key]) => key !== "mysql.passwd");
  const text = render({
    ...Object.fromEntries(kept),
    "mysql.admin": login.user,
    "mysql.passwd-file": login.file,
  });
  try {
    // The old login stays in the configuration unless the new one works.
    await joining.login.createAccount(login.user, password, text);
  } catch (cause) {
    throw new Refusal(`Cannot set up the cluster's account ${account} on this host`, {
      cause,
      next: "correct that, and repeat xenon join",
    });
  }
  await joining.login.writeConfig(text);
  await progress.update({ login: undefined });
  const previous = settings.config.mysql.admin;
  notify({ kind: "account_created", account, ...previous !== login.user && { previous } });
}

function render(settings: Settings): string {
  return renderSettings(
    new Map(Object.entries(settings)),
    'Written by xenon join. "xenon config example" describes every key.',
  );
}
