/** Asks for the token and the MySQL login with which `xenon join` configures a new host. */
import { configureHost, sameToken, type Settings } from "../../procedures/join/configure.ts";
import type { JoinProgress } from "../../procedures/join/ports.ts";
import { type JoinToken, parseToken } from "../../agent/operations/join/exchange.ts";
import { CommandError } from "../exit.ts";
import { tolerateCarrierLoss } from "../init/carrier.ts";
import { describeServer, loginError } from "../init/server.ts";
import type { CommandContext, SecretSource, Setup } from "../ports.ts";
import { CERTIFICATE_DAYS, writeCertificate } from "../tls/certificates.ts";
import { joinObserver } from "./messages.ts";
import { type JoinRequest, loginOptions } from "./options.ts";

interface NewHostContext extends CommandContext {
  /** Of the configuration file. */
  readonly path: string;
  readonly request: JoinRequest;
  readonly progress: JoinProgress;
  readonly setup: Setup;
}

export async function configureFromToken(context: NewHostContext): Promise<void> {
  const { path, request, progress, setup, services, env } = context;
  const own = await configureHost(await readToken(context), {
    ...joinObserver(context),
    path,
    request,
    progress,
    clock: env,
    files: { read: env.readText, write: services.writePrivate },
    addresses: () => setup.addresses(),
    issueCertificate: (names, dir) =>
      writeCertificate({ names, dir, out: dir, days: CERTIFICATE_DAYS, force: true }, context),
    tryClusterLogin: (user, passwordFile) => tryClusterLogin(context, user, passwordFile),
    requireOwnLogin: () => requireOwnLogin(context),
  });
  await tolerateCarrierLoss(own, context);
}

async function readToken(
  { request: { tokenFile }, setup, env }: NewHostContext,
): Promise<JoinToken> {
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

async function tryClusterLogin(
  { request, setup, env }: NewHostContext,
  admin: string,
  mysqlPasswdFile: string | undefined,
): Promise<Settings | null> {
  const quiet = { env, setup: { ...setup, interactive: false } };
  const server = await describeServer({ ...request, mysqlAdmin: admin, mysqlPasswdFile }, quiet);
  if (!server.loggedIn) return null;
  const { mysqlAdmin = admin } = request;
  const ignored = loginOptions(request);
  const reason = `this server accepts the cluster's account "${admin}", which the agent will use`;
  if (mysqlAdmin !== admin) env.report(`Warning: ignoring ${ignored}, because ${reason}`);
  else if (ignored !== "") env.report(`There is no need for ${ignored}, because ${reason}`);
  return server.settings;
}

async function requireOwnLogin(context: NewHostContext): Promise<Settings> {
  // The unit is used without a question, as it is with the cluster's login.
  const server = await describeServer({ ...context.request, invite: [] }, context);
  if (!server.loggedIn) throw loginError(server, sameToken);
  return server.settings;
}
