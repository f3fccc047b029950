/** Issues join tokens, for `xenon invite` and `xenon init --invite`. */
import { callEach } from "../../agent/base/schemas/calls.ts";
import { statusesOf } from "../../agent/shared/cluster/gather.ts";
import { formatToken, newTokenSecret } from "../../agent/shared/join/exchange.ts";
import { changeDeadlineMs, openLocalCluster } from "../calls/connect.ts";
import { gather } from "../calls/gather.ts";
import { callOrThrow, valuesIn } from "../calls/request.ts";
import { CommandError } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { shareCa } from "../tls/certificates.ts";
import { probeMs, requireUpgraded } from "./host.ts";
import type { InviteRequest } from "./options.ts";

const defaultValidityMs = 3_600_000;

/** `init` is set by `xenon init`, whose list of hosts is complete. */
export async function invite(
  context: CommandContext,
  request: InviteRequest,
  init?: { readonly changed: boolean },
): Promise<Output> {
  const cluster = await openLocalCluster(context);
  const nodes = request.nodes.filter((id) => id !== cluster.local);
  const [issuer, pings] = await Promise.all([
    chooseIssuer(cluster, request, context),
    callEach(cluster, nodes, { method: "node.ping", params: {}, deadlineMs: probeMs(context) }),
  ]);
  const secrets = pings.flatMap((answer) =>
    "ok" in answer ? [] : [[answer.id, newTokenSecret()] as const]
  );
  const { expiresAt, caHash } = await callOrThrow(cluster, {
    node: issuer.id,
    method: "join.invite",
    params: {
      nodes,
      secrets: Object.fromEntries(secrets),
      exclusive: init !== undefined,
      forMs: request.for ?? defaultValidityMs,
    },
    deadlineMs: changeDeadlineMs(context),
    action: "issue the tokens",
    next: "correct that, and repeat the command",
  });
  const expires = new Date(expiresAt).toISOString();
  const tokens = secrets.map(([node, secret]) => {
    return { node, token: formatToken({ issuer: issuer.id, node, secret, caHash }), expires };
  });
  const { report } = context.env;
  for (const id of request.nodes.filter((id) => !tokens.some(({ node }) => node === id))) {
    report(`${id} needs no token: its agent already runs with the cluster secret`);
  }
  if (tokens.length > 0) {
    if (caHash !== null && !issuer.hasCaKey) report(noCaKey);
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

/** Prefers a member with the CA key, then this host. A witness may lack the MySQL settings. */
async function chooseIssuer(cluster: Cluster, { newCa }: InviteRequest, context: CommandContext) {
  const { nodes, view } = await gather(cluster, probeMs(context));
  requireUpgraded({ nodes, view });
  const ids = statusesOf(nodes).map(({ id }) => id);
  const call = {
    method: "join.status",
    params: {},
    deadlineMs: changeDeadlineMs(context),
  } as const;
  const answers = await callEach(cluster, ids, call);
  const [issuer] = valuesIn(answers).filter(({ id }) => id !== view.witness).toSorted((a, b) =>
    +b.hasCaKey - +a.hasCaKey || +(b.id === cluster.local) - +(a.id === cluster.local)
  );
  if (issuer === undefined) {
    throw new CommandError("Cannot invite a host: no member with a server responds", {
      next: "see xenon status",
    });
  }
  if (issuer.hasCaKey || !newCa) return issuer;
  context.env.report(await shareCa(context, { create: true }));
  return { ...issuer, hasCaKey: true };
}
