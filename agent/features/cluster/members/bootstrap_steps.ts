/**
 * The three steps of a bootstrap, which the initiating node sends to all nodes: promise, store, go.
 */
import type { BootstrapMessage, Envelope, Message } from "../../../../raft/model/message.ts";
import type { Bootstrap, Member, Membership, NodeId } from "../../../../raft/model/types.ts";
import type { AddOptions, AddResult } from "./add_request.ts";
import { startsWaitingPair } from "./start_plan.ts";
import type { NodeInfo } from "../../../schemas/cluster.ts";
import { askMember } from "./ask_member.ts";

/** Another bootstrap has reserved some of these nodes. Nothing was changed. */
export interface BootstrapConflict {
  readonly kind: "contested";
  readonly reason: readonly string[];
  readonly rivals: readonly Bootstrap[];
}

/**
 * Each step completes on all nodes before the next begins, and this node takes the first two before
 * any other. A bootstrap that this node has not stored can therefore always be aborted.
 */
export async function bootstrapCluster(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  { first, ...preparation }: Preparation & { readonly first: { readonly id: string } },
): Promise<AddResult | BootstrapConflict> {
  const stored = await reserveAndStore(options, nodes, preparation);
  if (stored.kind !== "stored") return stored;
  const { cluster } = stored;
  const ids = nodes.map((node) => node.id as NodeId);
  const go = { kind: "bootstrapStart", cluster, first: first.id as NodeId } as const;
  const missed = refusals(await sendToAll(options, ids, go));
  const messages = [
    `Bootstrapped cluster ${cluster} of ${ids.join(", ")}`,
    `${first.id} runs for election first, because it has every transaction of the others`,
    ...missed.map((reason) => `${reason}: the leader will notify it`),
  ];
  return { kind: "done", messages };
}

/** Additions to the first two steps. */
export interface Preparation {
  readonly adoptedPrimary?: NodeId;
  /** Runs when all nodes have promised. If it throws, the promises are released. */
  readonly before?: (cluster: string) => Promise<unknown>;
}

/** The first two steps. No node campaigns or changes its server because of them. */
export async function reserveAndStore(
  options: AddOptions,
  nodes: readonly NodeInfo[],
  preparation: Preparation,
): Promise<AddResult | BootstrapConflict | { readonly kind: "stored"; readonly cluster: string }> {
  const ids = nodes.map((node) => node.id as NodeId);
  const begun = nodes.find((node) => node.founding && node.cluster !== null);
  const cluster = begun?.cluster ?? options.newUuid();
  if (begun === undefined) {
    const bootstrap = { cluster, coordinator: options.self, members: ids };
    const promised = await sendLocalFirst(options, ids, { kind: "bootstrapReserve", bootstrap });
    if (promised.some(isRefused)) return await abort(options, ids, cluster, promised);
  }
  try {
    await preparation.before?.(cluster);
  } catch (error) {
    if (begun === undefined) await sendToAll(options, ids, { kind: "bootstrapCancel", cluster });
    throw error;
  }
  const adoptedPrimary = (begun?.adoptedPrimary ?? preparation.adoptedPrimary) as
    | NodeId
    | undefined;
  const membership: Membership = {
    cluster,
    epoch: 1,
    members: nodes.map(memberOf),
    ...adoptedPrimary === undefined ? {} : { adoptedPrimary },
    ...startsWaitingPair(nodes, options.minimum()) && { pairWaits: true },
    ownAccounts: true,
  };
  const store = { kind: "bootstrapStore", membership, begun: begun !== undefined } as const;
  const stored = await sendLocalFirst(options, ids, store);
  if (!stored.some(isRefused)) return { kind: "stored", cluster };
  const onlyAsked = begun === undefined && stored.length === 1;
  if (onlyAsked) return await abort(options, ids, cluster, stored);
  return { kind: "incomplete", reason: refusals(stored) };
}

/** No node has stored the list, so all promises are released. */
async function abort(
  options: AddOptions,
  ids: readonly NodeId[],
  cluster: string,
  verdicts: readonly Verdict[],
): Promise<AddResult | BootstrapConflict> {
  await sendToAll(options, ids, { kind: "bootstrapCancel", cluster });
  const others = verdicts.filter(isRefused).flatMap(({ bootstrap }) => bootstrap ?? [])
    .filter((other) => other.cluster !== cluster);
  // Several nodes may be reserved for the same bootstrap.
  const rivals = [...new Map(others.map((other) => [other.cluster, other])).values()];
  const [rival] = rivals;
  if (rival === undefined) return { kind: "refused", reason: refusals(verdicts) };
  const fix =
    `complete that bootstrap with "xenon cluster add" on ${rival.coordinator}, with the same nodes`;
  return { kind: "contested", reason: [...refusals(verdicts), fix], rivals };
}

/**
 * Asks the initiators of other bootstraps to abort them. An initiator stores the list first, so
 * once it has released its own promise, the other promises can be released too.
 */
export async function abortRivalBootstraps(
  options: AddOptions,
  { rivals }: BootstrapConflict,
): Promise<void> {
  for (const { cluster, coordinator, members } of rivals) {
    const release = { kind: "bootstrapCancel", cluster } as const;
    const { refused, membership } = await send(options, coordinator, release);
    if (refused !== null || membership?.cluster === cluster) continue;
    await sendToAll(options, members.filter((id) => id !== coordinator), release);
  }
}

function memberOf(node: NodeInfo): Member {
  const kind = node.witness ? "witness" : "voter";
  return { id: node.id as NodeId, member: node.member, kind };
}

interface Verdict {
  readonly id: NodeId;
  readonly refused: string | null;
  readonly bootstrap: Bootstrap | null;
  readonly membership: Membership | null;
}

/** Sends to this node first, and to the others only if it accepts. */
async function sendLocalFirst(
  options: AddOptions,
  ids: readonly NodeId[],
  message: BootstrapMessage,
): Promise<readonly Verdict[]> {
  const own = await send(options, options.self, message);
  if (isRefused(own)) return [own];
  const others = ids.filter((id) => id !== options.self);
  return [own, ...await sendToAll(options, others, message)];
}

function sendToAll(
  options: AddOptions,
  ids: readonly NodeId[],
  message: BootstrapMessage,
): Promise<readonly Verdict[]> {
  return Promise.all(ids.map((id) => send(options, id, message)));
}

async function send(
  options: AddOptions,
  to: NodeId,
  message: BootstrapMessage,
): Promise<Verdict> {
  const { member } = options.nodeInfo();
  const envelope: Envelope = { cluster: null, from: options.self, member, to, message };
  const reply = await askMember(options, envelope);
  return "reason" in reply ? unknown(to, reply.reason) : verdictOf(to, reply.message);
}

function verdictOf(id: NodeId, message: Message): Verdict {
  if (message.kind === "verdict") return { id, ...message };
  return unknown(id, `unexpected answer of kind ${message.kind}`);
}

function unknown(id: NodeId, refused: string): Verdict {
  return { id, refused, bootstrap: null, membership: null };
}

function isRefused({ refused }: Verdict): boolean {
  return refused !== null;
}

function refusals(verdicts: readonly Verdict[]): readonly string[] {
  return verdicts.filter(isRefused).map(({ id, refused }) => `${id}: ${refused}`);
}

/** Sends the last step to members that stored the list but missed that step. */
export async function finishBootstrap(
  options: AddOptions,
  self: NodeInfo,
  nodes: readonly NodeInfo[],
): Promise<void> {
  const cluster = self.cluster ?? "";
  const waiting = nodes.filter((node) => node.founding && node.cluster === cluster);
  const first = waiting.find((node) => !node.witness);
  if (first === undefined) return;
  const go = { kind: "bootstrapStart", cluster, first: first.id as NodeId } as const;
  await sendToAll(options, waiting.map((node) => node.id as NodeId), go);
}
