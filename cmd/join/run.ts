/** Runs `xenon invite`, `xenon init --invite` and `xenon join`. */
import {
  enableAgent,
  isNewHost,
  prepareHost,
  prepareRestoredHost,
} from "../../procedures/join/host.ts";
import { issueTokens } from "../../procedures/join/invite.ts";
import { joinCluster, planJoin } from "../../procedures/join/join.ts";
import type { Host, Joining } from "../../procedures/join/ports.ts";
import { openLocalCluster } from "../calls/connect.ts";
import { gatherMemberNames } from "../calls/host_names.ts";
import { warnOfObjects } from "../cluster/objects.ts";
import { CommandError } from "../exit.ts";
import { readRestored, restoredPath } from "../init/restored.ts";
import { newConfigPath } from "../lookup.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";
import { shareCa } from "../tls/certificates.ts";
import { configureFromToken } from "./configure.ts";
import { type HostContext, hostPorts, joinLimits, joinPorts, openHost } from "./host.ts";
import { dryRunOutput, joinOutput } from "./messages.ts";
import { type InviteRequest, type JoinRequest, loginOptions } from "./options.ts";
import { Progress, startOver } from "./progress.ts";

const defaultValidityMs = 3_600_000;

/** `init` is set by `xenon init`, whose list of hosts is complete. */
export async function invite(
  context: CommandContext,
  request: InviteRequest,
  init?: { readonly changed: boolean },
): Promise<Output> {
  const { report } = context.env;
  const invitation = {
    nodes: request.nodes,
    forMs: request.for ?? defaultValidityMs,
    exclusive: init !== undefined,
    newCa: request.newCa === true,
  };
  const { tokens, expires, lacksCaKey } = await issueTokens(invitation, {
    cluster: await openLocalCluster(context),
    limits: joinLimits(context),
    createCa: async () => report(await shareCa(context, { create: true })),
  });
  for (const id of request.nodes.filter((id) => !tokens.some(({ node }) => node === id))) {
    report(`${id} needs no token: its agent already runs with the cluster secret`);
  }
  if (tokens.length > 0) {
    if (lacksCaKey) report(noCaKey);
    report(`Run xenon join on each host and paste its token, which works once, until ${expires}:`);
  }
  return {
    text: tokens.map(({ node, token }) => `${node}  ${token}\n`).join(""),
    table: { header: ["Node", "Token", "Expires"], rows: tokens.map(Object.values) },
    value: { changed: init?.changed === true || tokens.length > 0, tokens },
  };
}

const noCaKey = "No reachable member has the CA key, so each host needs a certificate from your " +
  "CA before it joins. If the key is lost, repeat this command with --new-ca";

export async function startFirstHost(
  context: CommandContext,
  nodes: readonly string[],
): Promise<Output> {
  const opened = await openHost(context);
  const host = hostPorts(opened);
  if (await isNewHost(host)) await prepareFirstHost(host, opened);
  const changed = await enableAgent(host);
  if (changed) context.env.report("Started the agent, and enabled it at boot");
  return await invite(context, { nodes }, { changed });
}

async function prepareFirstHost(host: Host, { env, found }: HostContext): Promise<void> {
  const restored = await readRestored(env, found.path);
  if (restored === null) return await prepareHost(host);
  await prepareRestoredHost(host, restored.gtids);
  await Deno.remove(restoredPath(found.path));
}

export async function join(context: CommandContext, request: JoinRequest): Promise<Output> {
  const joining = await open(context, request);
  if (request.dryRun) return dryRunOutput(joining.cluster.local, await planJoin(joining));
  const result = await joinCluster(joining);
  await warnOfObjects(joining.cluster, result.joined, context.env);
  return joinOutput(result, await gatherMemberNames(joining.cluster));
}

/** Writes the configuration first if the host has none. */
async function open(context: CommandContext, request: JoinRequest): Promise<Joining> {
  const path = newConfigPath(context);
  const setup = await context.services.openSetup();
  await setup.requireAccess?.(path);
  const configured = await context.env.readText(path) !== undefined;
  const progress = await Progress.open(path);
  if (!configured && request.dryRun) {
    throw new CommandError(`A dry run needs ${path}, for which the token would be used up`, {
      next: "check this host with xenon doctor, and run xenon join without --dry-run",
    });
  }
  if (!configured) {
    await configureFromToken({ ...context, path, request, progress, setup });
  }
  const ignored = loginOptions(request);
  if (ignored !== "" && (configured || request.witness)) {
    const reason = configured
      ? `${path} exists, and its [mysql] section applies`
      : "a witness has no MySQL";
    context.env.report(`Warning: ignoring ${ignored}, because ${reason}`);
  }
  const host = await openHost({ ...context, config: path });
  const isMember = (await host.cluster.members?.())?.members.includes(host.cluster.local);
  // A reinstalled member may have kept only its configuration.
  const isKnown = isMember || request.replace === host.cluster.local;
  if (isKnown || progress.state.contacts !== undefined) return joinPorts(host, request, progress);
  throw new CommandError(`This host already has a configuration, ${path}`, {
    next: `to keep it, run xenon cluster add MEMBER; otherwise ${startOver(path)}`,
  });
}
