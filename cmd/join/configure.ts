/** The first step of `xenon join`: redeems the token, and writes the secrets, the certificate and the configuration. */
import { lookup } from "node:dns/promises";
import { dirname } from "node:path";
import { type ListedAddress, sameAddress } from "../../agent/base/config/ip_address.ts";
import type { Grant } from "../../agent/base/schemas/join.ts";
import { tlsFileNames } from "../../agent/base/schemas/tls.ts";
import { parseEndpoint } from "../../agent/base/config/endpoint.ts";
import { RunningConfig } from "../../agent/base/config/running_config.ts";
import { HandshakeError } from "../../agent/transport/http/transport.ts";
import { inheritedFiles, isInherited } from "../../agent/shared/join/grant.ts";
import {
  type JoinToken,
  newPrivateKey,
  parseToken,
  redeemToken,
  TokenRefused,
} from "../../agent/shared/join/exchange.ts";
import { quoteAccount } from "../../mysql/sql/quote.ts";
import { renderSettings, type TomlValue } from "../../agent/base/config/toml_text.ts";
import { CommandError } from "../exit.ts";
import { tolerateCarrierLoss } from "../init/carrier.ts";
import { describeServer, loginError } from "../init/server.ts";
import type { CommandContext, SecretSource, Setup } from "../ports.ts";
import { CERTIFICATE_DAYS, writeCertificate } from "../tls/certificates.ts";
import type { Host } from "./host.ts";
import { type JoinRequest, loginOptions } from "./options.ts";
import type { Progress } from "./progress.ts";
import { readConfig, readDetailedConfig } from "../lookup.ts";
import { connectAsAgent } from "../../agent/features/server/database.ts";
import { setUpAdministrator } from "../../mysql/accounts/local_setup.ts";

interface Configuring extends CommandContext {
  /** Of the configuration file. */
  readonly path: string;
  readonly request: JoinRequest;
  readonly progress: Progress;
  readonly setup: Setup;
}

type Settings = Record<string, TomlValue>;

const statementMs = 10_000;
const sameToken = "repeat xenon join with the same token";
/** A new certificate is valid from a day earlier. */
const clockDifferenceMsMax = 23 * 3_600_000;

/** The configuration is written last, so a host that has one needs no token. */
export async function configureHost(context: Configuring): Promise<void> {
  const { path, request, progress, services, env } = context;
  const token = await readToken(context);
  const host = parseEndpoint(token.node)?.host ?? "";
  const own = await ownAddress(host, context);
  const { privateKey = newPrivateKey() } = progress.state;
  await progress.update({ privateKey });
  const grant = await redeem(token, privateKey, env.date);
  const inherited = Object.entries(grant.settings).filter(([key]) =>
    isInherited(key) && isNeeded(key, request)
  );
  const shared = { ...Object.fromEntries(inherited), ...await writeFiles(grant, context) };
  const vip = shared["vip.address"];
  const text = render({
    ...request.witness ? { ...shared, "raft.witness": true } : await withServer(shared, context),
    ...await writeTls(grant, vip ? [host, String(vip)] : [host], context),
    ...vip && { "vip.interface": request.interface ?? own.interface },
    "server.endpoint": token.node,
  });
  await progress.update({ contacts: [token.issuer, ...grant.members], prepared: false });
  await services.writePrivate(path, text, { replace: false });
  await progress.update({ privateKey: undefined });
  env.report(`Wrote ${path} for ${token.node}, with the settings and secrets of ${token.issuer}`);
  await tolerateCarrierLoss(own, context);
  if (!request.witness) {
    env.report("my.cnf is not copied: xenon doctor lists the variables that differ");
  }
}

/** With a wrong clock, this host would reject the members' certificates, or they the one that it issues. */
export async function redeem(
  token: JoinToken,
  privateKey: string,
  date: () => number,
): Promise<Grant> {
  const clock = `this host's clock, which shows ${new Date(date()).toISOString()}`;
  const grant = await redeemToken(token, privateKey).catch((cause) => {
    throw new CommandError(`Cannot join through ${token.issuer}`, {
      cause,
      next: cause instanceof TokenRefused
        ? `get a new token with xenon invite ${token.node} on a member`
        : cause instanceof HandshakeError
        ? `compare ${clock}, with the dates of xenon tls status on a member, and ${sameToken}`
        : `check that its agent runs and no firewall blocks its port, and ${sameToken}`,
    });
  });
  const { ca, date: theirs = date() } = grant;
  if (ca === null || Math.abs(theirs - date()) < clockDifferenceMsMax) return grant;
  throw new CommandError(
    `The time on ${token.issuer} is ${new Date(theirs).toISOString()}, far from ${clock}`,
    {
      next: `correct the wrong clock, and ${sameToken}`,
    },
  );
}

/** A witness has no virtual IP and takes no backups, so it stores no key to the repository. */
function isNeeded(key: string, { witness }: JoinRequest): boolean {
  return !(witness && /^(vip|repository)\./.test(key));
}

async function readToken({ request: { tokenFile }, setup, env }: Configuring): Promise<JoinToken> {
  const typed: SecretSource = setup.interactive
    ? { kind: "prompt", label: "Join token" }
    : { kind: "stdin" };
  const source: SecretSource = tokenFile === undefined ? typed : { kind: "file", path: tokenFile };
  const token = parseToken(await env.readSecret(source, "--token-file"));
  if (token !== null) return token;
  throw new CommandError("The input is not a complete join token", {
    next: 'run xenon invite HOST on a member, and paste all of its "xenon-join-" token',
  });
}

/** Also keeps a token that was pasted on the wrong host from being used up. */
async function ownAddress(host: string, { setup }: Configuring): Promise<ListedAddress> {
  const resolved = await lookup(host, { all: true }).catch(() => []);
  const addresses = await setup.addresses();
  const own = addresses.find((listed) =>
    resolved.some((it) => sameAddress(listed.address, it.address))
  );
  if (own !== undefined) return own;
  const known = addresses.map(({ address }) => address).join(", ");
  throw new CommandError(`The token is for ${host}, but this host has the addresses ${known}`, {
    next: "use this host's token, or run xenon invite with its address on a member",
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
  const present = await context.env.readText(path);
  if (present === undefined) await context.services.writePrivate(path, text, { replace: false });
  else if (present.trimEnd() !== text.trimEnd()) {
    throw new CommandError(`${path} exists and differs from the cluster's`, {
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
  await context.services.writePrivate(caFile, ca.cert, { replace: true });
  if (await context.env.readText(certFile) === undefined) {
    if (ca.key === null) {
      throw new CommandError("This host has no certificate, and no member has the CA key", {
        next: `put one for ${names[0]} into ${certFile} and ${keyFile}, and ${sameToken}`,
      });
    }
    await writeCertificate({ names, dir, out: dir, days: CERTIFICATE_DAYS, force: true }, context);
  }
  return { "tls.ca-file": caFile, "tls.cert-file": certFile, "tls.key-file": keyFile };
}

/**
 * Adds the settings of the local MySQL. A copy of the data brings the cluster's accounts, so the
 * agent uses the cluster's login where it can.
 */
async function withServer(shared: Settings, context: Configuring): Promise<Settings> {
  const { request, progress, env } = context;
  const { "mysql.admin": admin = "root", "mysql.passwd-file": file, ...others } = shared;
  const quiet = { env, setup: { ...context.setup, interactive: false } };
  const login = { mysqlAdmin: String(admin), mysqlPasswdFile: file?.toString() };
  const common = await describeServer({ ...request, ...login }, quiet);
  if (common.loggedIn) {
    const { mysqlAdmin = admin } = request;
    const ignored = loginOptions(request);
    const reason = `this server accepts the cluster's account "${admin}", which the agent will use`;
    if (mysqlAdmin !== admin) env.report(`Warning: ignoring ${ignored}, because ${reason}`);
    else if (ignored !== "") env.report(`There is no need for ${ignored}, because ${reason}`);
    return { ...others, ...common.settings };
  }
  // The unit is used without a question, as it is with the cluster's login.
  const own = await describeServer({ ...request, invite: [] }, context);
  if (!own.loggedIn) throw loginError(own, sameToken);
  const ownAdmin = own.settings["mysql.admin"];
  if (file !== undefined) {
    await progress.update({ login: { user: String(admin), file: String(file) } });
  } else if (ownAdmin !== admin) {
    env.report(
      `Warning: the cluster uses the account "${admin}", and a copy of the data replaces this ` +
        `server's accounts: make sure that "${ownAdmin}" exists on the primary too`,
    );
  }
  return { ...others, ...own.settings };
}

/**
 * Creates the cluster's account on a server that has no data to keep, and configures the agent to
 * use it.
 */
export async function useClusterLogin(host: Host, progress: Progress): Promise<void> {
  const { env, services, settings, found } = host;
  const { login } = progress.state;
  if (login === undefined) return;
  const account = quoteAccount(login.user, "localhost");
  const password = await env.readSecret({ kind: "file", path: login.file }, "mysql.passwd-file");
  const kept = new RunningConfig(readDetailedConfig(found)).given().filter(([key]) =>
    key !== "mysql.passwd"
  );
  const text = render({
    ...Object.fromEntries(kept),
    "mysql.admin": login.user,
    "mysql.passwd-file": login.file,
  });
  try {
    await using connection = await connectAsAgent(settings, {});
    const query = (sql: string) => connection.query(sql, { deadlineMs: statementMs });
    await setUpAdministrator(query, login.user, password);
    // The old login stays in the configuration unless the new one works.
    const trial = await connectAsAgent(readConfig({ ...found, text }), {});
    await trial.close();
  } catch (cause) {
    throw new CommandError(`Cannot set up the cluster's account ${account} on this host`, {
      cause,
      next: "correct that, and repeat xenon join",
    });
  }
  await services.writePrivate(found.path, text, { replace: true });
  await progress.update({ login: undefined });
  env.report(`Set up ${account} in MySQL with the password that the cluster uses`);
  if (settings.mysql.admin !== login.user) {
    env.report(`The agent uses that account instead of "${settings.mysql.admin}"`);
  }
}

function render(settings: Settings): string {
  return renderSettings(
    new Map(Object.entries(settings)),
    "Written by xenon join. config.example.toml lists all settings and their defaults.",
  );
}
