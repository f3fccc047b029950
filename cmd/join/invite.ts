/** Prints join tokens, for `xenon invite` and `xenon init --invite`. */
import { issueTokens } from "../../procedures/join/invite.ts";
import { openLocalCluster } from "../calls/connect.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";
import { shareCa } from "../tls/certificates.ts";
import { joinLimits } from "./host.ts";
import type { InviteRequest } from "./options.ts";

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
