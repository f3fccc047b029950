/**
 * Proves, before anything changes, that nodes can work together: what they say of themselves fits, and
 * each reaches the agent and the server of every other one from where it stands.
 */
import { messageOf } from "../../lib/message_of.ts";
import { type Difference, differences, type Traits } from "./compatibility.ts";
import type { Peers } from "../ports.ts";
import { type Admission, loginProbeMs, type PreflightCalls } from "./preflight_calls.ts";
import { type ConnectivityFacts, connectivityProblems, type Host } from "./connectivity.ts";
import { callPeer } from "../rpc/call_peer.ts";
import type { MethodCall, MethodName, Result } from "../rpc/methods.ts";

export interface PreflightParts {
  readonly self: string;
  readonly peers: Peers;
  /** This node's own part. */
  readonly own: Pick<PreflightCalls, "admit" | "visit" | "dismiss">;
}

/** Who is to work with whom. */
export interface PreflightNodes {
  /** Nodes that work together already. */
  readonly members: readonly Traits[];
  readonly strangers: readonly Traits[];
  /** Who makes the accounts of new members; absent at a founding. */
  readonly leader?: string;
  /** Only accounts that are there are tried, and none is made. */
  readonly existing?: boolean;
}

/** A closed server makes an account in milliseconds; a busy one may have other work to end first. */
const admitMs = 5_000;
/** Beyond what the visits may take by themselves. */
const callMs = 2_000;

/** What stands against nodes that work together, or are to. */
export interface PreflightResult {
  readonly unlike: readonly Difference[];
  /** Sentences; none where something is unlike, as nobody logged in then. */
  readonly unreached: readonly string[];
}

/** Everything that stands against these strangers among these members, each with its cure. */
export async function runPreflight(
  parts: PreflightParts,
  company: PreflightNodes,
): Promise<readonly string[]> {
  const { unlike, unreached } = await examine(parts, company);
  return [...unlike.map(({ sentence }) => sentence), ...unreached];
}

/** The same, with what is unlike by its names. */
export async function examine(
  parts: PreflightParts,
  company: PreflightNodes,
): Promise<PreflightResult> {
  const { members, strangers, leader } = company;
  const isNew = (id: string) => strangers.some((node) => node.id === id);
  const matters = (id: string) => id === leader || isNew(id);
  const nodes = [...members, ...strangers];
  // What is wrong between members already is no reason against a new one.
  const unlike = differences(nodes).filter((one) => one.nodes.some(isNew));
  // Logins at two servers that one UUID or one address names would only confuse.
  if (unlike.length > 0) return { unlike, unreached: [] };
  const existing = company.existing ?? false;
  const admitted = await Promise.all(nodes.map((node) => admit(parts, node, existing)));
  const open = admitted.flatMap((one) => "host" in one ? [one] : []);
  try {
    const looked = await Promise.all(nodes.map(({ id }) => look(parts, id, open)));
    const refused = [...admitted, ...looked].flatMap((one) =>
      "refused" in one && one.refused !== null && matters(one.id) ? [one.refused] : []
    );
    const sights = looked.flatMap((one) => one.sights);
    // A member that no other member reaches is no worse for a new one that does not either.
    const because = connectivityProblems(open.map(({ host }) => host), sights)
      .filter(({ from, to }) => isNew(to) || from.every(isNew))
      .map(({ sentence }) => sentence);
    return { unlike, unreached: [...refused, ...because] };
  } finally {
    await Promise.all(open.map((one) => dismiss(parts, one)));
  }
}

interface Open {
  readonly host: Host;
  readonly user: string | null;
}

type Admitted =
  | Open
  | { readonly id: string; readonly refused: string }
  /** An agent of an earlier version: nothing can be tried there. */
  | { readonly id: string; readonly unknown: true };

interface Looked {
  readonly id: string;
  readonly sights: readonly ConnectivityFacts[];
  readonly refused: string | null;
}

async function admit(parts: PreflightParts, node: Traits, existing: boolean): Promise<Admitted> {
  const { id } = node;
  const own = () => parts.own.admit({ existing });
  const asked = await ask(parts, {
    id,
    method: "node.admit",
    params: { existing },
    deadlineMs: admitMs,
    own,
  });
  if (asked === null) return { id, unknown: true };
  if (typeof asked === "string") return { id, refused: `${id}: ${asked}` };
  const { user, ...place }: Admission = asked.ok;
  return { host: { id, serverUuid: node.server?.uuid ?? "", ...place }, user };
}

async function look(parts: PreflightParts, id: string, open: readonly Open[]): Promise<Looked> {
  const nodes = open.map(({ host: { id, host, port }, user }) => ({ id, host, port, user }));
  const own = () => parts.own.visit(nodes);
  const deadlineMs = loginProbeMs + callMs;
  const asked = await ask(parts, { id, method: "node.visit", params: { nodes }, deadlineMs, own });
  if (typeof asked === "string") return { id, sights: [], refused: `${id}: ${asked}` };
  return { id, sights: asked?.ok.sights ?? [], refused: null };
}

/** What cannot be dropped now is dropped by its own agent a little later. */
async function dismiss(parts: PreflightParts, { host: { id }, user }: Open): Promise<void> {
  if (user === null) return;
  const own = () => parts.own.dismiss(user);
  await ask(parts, { id, method: "node.dismiss", params: { user }, deadlineMs: callMs, own });
}

interface Call<M extends MethodName, Own> extends MethodCall<M> {
  readonly id: string;
  readonly deadlineMs: number;
  /** What this node does itself in place of a call. */
  readonly own: () => Promise<Own>;
}

/** The answer, why there is none, or null where the agent does not know the question. */
async function ask<M extends MethodName, Own>(
  { self, peers }: PreflightParts,
  { id, own, ...call }: Call<M, Own>,
): Promise<{ readonly ok: Own | Result<M> } | string | null> {
  if (id === self) {
    return await own().then((ok) => ({ ok }), (error: unknown) => messageOf(error));
  }
  const answer = await callPeer(peers, id, call);
  if ("ok" in answer) return answer;
  const { failed } = answer;
  return failed.name === "methodNotFound" ? null : failed.because;
}
