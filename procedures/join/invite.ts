/** Issues join tokens. */
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { formatToken, newTokenSecret } from "../../agent/operations/join/exchange.ts";
import { callOrRefuse, valuesIn } from "../calls.ts";
import { gather } from "../gather.ts";
import { requireSameVersion } from "../../agent/operations/versions.ts";
import type { Host } from "./ports.ts";

export interface Invitation {
  readonly nodes: readonly string[];
  readonly forMs: number;
  /** The list of hosts is complete, and replaces the earlier one. */
  readonly exclusive: boolean;
  /** Creates a second CA if no member has the key of the first. */
  readonly newCa: boolean;
}

export interface InvitePorts extends Pick<Host, "cluster" | "limits"> {
  /** Creates a CA that all members trust. */
  readonly createCa: () => Promise<void>;
}

export interface IssuedTokens {
  /** A host whose agent already runs with the cluster secret gets none. */
  readonly tokens: readonly {
    readonly node: string;
    readonly token: string;
    readonly expires: string;
  }[];
  readonly expires: string;
  /** The cluster uses TLS, but cannot issue certificates for the hosts. */
  readonly lacksCaKey: boolean;
}

export async function issueTokens(request: Invitation, ports: InvitePorts): Promise<IssuedTokens> {
  const { cluster, limits } = ports;
  const nodes = request.nodes.filter((id) => id !== cluster.local);
  const [issuer, pings] = await Promise.all([
    chooseIssuer(request, ports),
    callEach(cluster, nodes, { method: "node.ping", params: {}, deadlineMs: limits.probeMs }),
  ]);
  const secrets = pings.flatMap((answer) =>
    "ok" in answer ? [] : [[answer.id, newTokenSecret()] as const]
  );
  const { expiresAt, caHash } = await callOrRefuse(cluster, {
    node: issuer.id,
    method: "join.invite",
    params: {
      nodes,
      secrets: Object.fromEntries(secrets),
      exclusive: request.exclusive,
      forMs: request.forMs,
    },
    deadlineMs: limits.callMs,
    action: "issue the tokens",
    next: "correct that, and repeat the command",
  });
  const expires = new Date(expiresAt).toISOString();
  const tokens = secrets.map(([node, secret]) => {
    return { node, token: formatToken({ issuer: issuer.id, node, secret, caHash }), expires };
  });
  return { tokens, expires, lacksCaKey: caHash !== null && !issuer.hasCaKey };
}

/** Prefers a member with the CA key, then this host. A witness may lack the MySQL settings. */
async function chooseIssuer({ newCa }: Invitation, { cluster, limits, createCa }: InvitePorts) {
  const { nodes, view } = await gather(cluster, limits.probeMs);
  requireSameVersion(statusesOf(nodes));
  const ids = statusesOf(nodes).map(({ id }) => id);
  const call = {
    method: "join.status",
    params: {},
    deadlineMs: limits.callMs,
  } as const;
  const answers = await callEach(cluster, ids, call);
  const [issuer] = valuesIn(answers).filter(({ id }) => id !== view.witness).toSorted((a, b) =>
    +b.hasCaKey - +a.hasCaKey || +(b.id === cluster.local) - +(a.id === cluster.local)
  );
  if (issuer === undefined) {
    throw new Refusal("Cannot invite a host: no member with a server responds", {
      next: "see xenon status",
    });
  }
  if (issuer.hasCaKey || !newCa) return issuer;
  await createCa();
  return { ...issuer, hasCaKey: true };
}
