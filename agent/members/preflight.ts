/**
 * Proves, before anything changes, that nodes can work together: what they say of themselves fits, and
 * each reaches the agent and the server of every other one from where it stands.
 */
import * as v from "valibot";
import { messageOf } from "../../lib/message_of.ts";
import { type Difference, differences, type Traits } from "./compatibility.ts";
import type { Peers } from "../ports.ts";
import { type Admission, loginProbeMs, type PreflightCalls } from "./preflight_calls.ts";
import { type ConnectivityFacts, connectivityProblems, type Host } from "./connectivity.ts";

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

const admissionSchema = v.object({
  host: v.string(),
  port: v.number(),
  user: v.nullable(v.string()),
  door: v.nullable(v.object({
    port: v.number(),
    bindAddress: v.string(),
    skipNetworking: v.boolean(),
    files: v.record(v.string(), v.string()),
  })),
});
const sightsSchema = v.object({
  sights: v.array(v.object({
    from: v.string(),
    to: v.string(),
    agent: v.nullable(v.string()),
    mysql: v.nullable(v.variant("kind", [
      v.object({
        kind: v.literal("in"),
        serverUuid: v.string(),
        serverId: v.number(),
        greetingMs: v.number(),
        loggedInMs: v.number(),
      }),
      v.object({
        kind: v.literal("failed"),
        // A later agent may tell more of them apart.
        reason: v.fallback(
          v.picklist(["refused", "unreachable", "denied", "timeout", "lost", "sql"]),
          "sql",
        ),
        errorNumber: v.number(),
        code: v.optional(v.string()),
        because: v.string(),
        connected: v.boolean(),
        greetingMs: v.nullable(v.number()),
      }),
    ])),
  })),
});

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
  const call = { id, method: "node.admit", params: { existing }, deadlineMs: admitMs, own };
  const asked = await ask(parts, call);
  if (asked === null) return { id, unknown: true };
  if (typeof asked === "string") return { id, refused: `${id}: ${asked}` };
  const result = v.safeParse(admissionSchema, asked.ok);
  if (!result.success) return { id, unknown: true };
  const { user, ...place }: Admission = result.output;
  return { host: { id, serverUuid: node.server?.uuid ?? "", ...place }, user };
}

async function look(parts: PreflightParts, id: string, open: readonly Open[]): Promise<Looked> {
  const nodes = open.map(({ host: { id, host, port }, user }) => ({ id, host, port, user }));
  const own = () => parts.own.visit(nodes);
  const params = { nodes };
  const call = { id, method: "node.visit", params, deadlineMs: loginProbeMs + callMs, own };
  const asked = await ask(parts, call);
  if (typeof asked === "string") return { id, sights: [], refused: `${id}: ${asked}` };
  const result = v.safeParse(sightsSchema, asked?.ok);
  return { id, sights: result.success ? result.output.sights : [], refused: null };
}

/** What cannot be dropped now is dropped by its own agent a little later. */
async function dismiss(parts: PreflightParts, { host: { id }, user }: Open): Promise<void> {
  if (user === null) return;
  const own = () => parts.own.dismiss(user);
  const call = { id, method: "node.dismiss", params: { user }, deadlineMs: callMs, own };
  await ask(parts, call);
}

interface Call {
  readonly id: string;
  readonly method: string;
  readonly params: unknown;
  readonly deadlineMs: number;
  /** What this node does itself in place of a call. */
  readonly own: () => Promise<unknown>;
}

/** The answer, why there is none, or null where the agent does not know the question. */
async function ask(
  { self, peers }: PreflightParts,
  { id, own, deadlineMs, ...question }: Call,
): Promise<{ readonly ok: unknown } | string | null> {
  if (id === self) {
    return await own().then((ok) => ({ ok }), (error: unknown) => messageOf(error));
  }
  const answer = await peers.call(id, question, { deadlineMs });
  if ("ok" in answer) return answer;
  const { failed } = answer;
  return "name" in failed && failed.name === "methodNotFound" ? null : failed.because;
}
