/** The steps of a founding, as its founder tells them to every node: promise, store, go. */
import type { BootstrapMessage, Envelope, Message } from "../../raft/message.ts";
import type { Bootstrap, Member, Membership, NodeId } from "../../raft/types.ts";
import type { FormationOptions, Formed, NodeInfo } from "./node_info.ts";
import { askMember } from "./ask_member.ts";

/** Another founding of some of these nodes is not over or was not given up; nothing was changed. */
export interface BootstrapConflict {
  readonly kind: "contested";
  readonly because: readonly string[];
  readonly rivals: readonly Bootstrap[];
}

/**
 * Promise, store, go: each step everywhere before the next one anywhere, the first two here before
 * anywhere else. So a founding that this node has not stored can be given up, whatever came between.
 */
export async function bootstrapCluster(
  options: FormationOptions,
  nodes: readonly NodeInfo[],
  first: { readonly id: string },
): Promise<Formed | BootstrapConflict> {
  const stored = await storeList(options, nodes);
  if (stored.kind !== "stored") return stored;
  const { cluster } = stored;
  const ids = nodes.map((node) => node.id as NodeId);
  const go = { kind: "foundingGo", cluster, first: first.id as NodeId } as const;
  const gone = refusals(await tellEach(options, ids, go));
  const sentences = [
    `Founded cluster ${cluster} of ${ids.join(", ")}`,
    `${first.id} stands first, as it holds what all the others hold`,
    ...gone.map((because) => `${because}: it will hear of it from the leader`),
  ];
  return { kind: "done", sentences };
}

/** What an adoption adds to the first two steps. */
export interface Adoption {
  readonly adoptedPrimary: NodeId;
  /** Runs when all nodes have promised. If it throws, the promises are released. */
  readonly before: (cluster: string) => Promise<unknown>;
}

/** The first two steps. No node campaigns or changes its server because of them. */
export async function storeList(
  options: FormationOptions,
  nodes: readonly NodeInfo[],
  adoption?: Adoption,
): Promise<Formed | BootstrapConflict | { readonly kind: "stored"; readonly cluster: string }> {
  const ids = nodes.map((node) => node.id as NodeId);
  const begun = nodes.find((node) => node.founding && node.cluster !== null);
  const cluster = begun?.cluster ?? options.newUuid();
  if (begun === undefined) {
    const founding = { cluster, founder: options.self, members: ids };
    const promised = await tellHereFirst(options, ids, { kind: "foundingPromise", founding });
    if (promised.some(isRefused)) return await givenUp(options, { ids, cluster, told: promised });
  }
  try {
    await adoption?.before(cluster);
  } catch (error) {
    if (begun === undefined) await tellEach(options, ids, { kind: "foundingRelease", cluster });
    throw error;
  }
  const adoptedPrimary = (begun?.adoptedPrimary ?? adoption?.adoptedPrimary) as NodeId | undefined;
  const membership: Membership = {
    cluster,
    epoch: 1,
    members: nodes.map(memberOf),
    ...adoptedPrimary === undefined ? {} : { adoptedPrimary },
    ...nodes.every(({ priority }) => priority !== undefined) ? { ownAccounts: true } : {},
  };
  const store = { kind: "foundingStore", membership, begun: begun !== undefined } as const;
  const stored = await tellHereFirst(options, ids, store);
  if (!stored.some(isRefused)) return { kind: "stored", cluster };
  const onlyAsked = begun === undefined && stored.length === 1;
  if (onlyAsked) return await givenUp(options, { ids, cluster, told: stored });
  return { kind: "incomplete", because: refusals(stored) };
}

/** Nobody was asked to store the list but this node, which refused: everybody is free again. */
async function givenUp(
  options: FormationOptions,
  { ids, cluster, told }: {
    readonly ids: readonly NodeId[];
    readonly cluster: string;
    readonly told: readonly Told[];
  },
): Promise<Formed | BootstrapConflict> {
  await tellEach(options, ids, { kind: "foundingRelease", cluster });
  const others = told.filter(isRefused).flatMap(({ founding }) => founding ?? [])
    .filter((other) => other.cluster !== cluster);
  // Several nodes may be promised to the same one.
  const rivals = [...new Map(others.map((other) => [other.cluster, other])).values()];
  const [rival] = rivals;
  if (rival === undefined) return { kind: "refused", because: refusals(told) };
  const way =
    `finish that with "xenon cluster add" on ${rival.founder}, with the nodes named there`;
  return { kind: "contested", because: [...refusals(told), way], rivals };
}

/**
 * Asks the founders of others' foundings to give them up. A founder stores its list before anybody
 * else, so without its own promise nobody ever will, and the promises of the others can end too.
 */
export async function abortRivalBootstraps(
  options: FormationOptions,
  { rivals }: BootstrapConflict,
): Promise<void> {
  for (const { cluster, founder, members } of rivals) {
    const release = { kind: "foundingRelease", cluster } as const;
    const { refused, membership } = await tell(options, founder, release);
    if (refused !== null || membership?.cluster === cluster) continue;
    await tellEach(options, members.filter((id) => id !== founder), release);
  }
}

function memberOf(node: NodeInfo): Member {
  const kind = node.witness ? "witness" : "voter";
  return { id: node.id as NodeId, member: node.member, kind };
}

interface Told {
  readonly id: NodeId;
  readonly refused: string | null;
  readonly founding: Bootstrap | null;
  readonly membership: Membership | null;
}

/** This node first, and nobody else where it refuses. */
async function tellHereFirst(
  options: FormationOptions,
  ids: readonly NodeId[],
  message: BootstrapMessage,
): Promise<readonly Told[]> {
  const own = await tell(options, options.self, message);
  if (isRefused(own)) return [own];
  const others = ids.filter((id) => id !== options.self);
  return [own, ...await tellEach(options, others, message)];
}

function tellEach(
  options: FormationOptions,
  ids: readonly NodeId[],
  message: BootstrapMessage,
): Promise<readonly Told[]> {
  return Promise.all(ids.map((id) => tell(options, id, message)));
}

async function tell(
  options: FormationOptions,
  to: NodeId,
  message: BootstrapMessage,
): Promise<Told> {
  const { member } = options.introduce();
  const envelope: Envelope = { cluster: null, from: options.self, member, to, message };
  const heard = await askMember(options, envelope);
  return "because" in heard ? unknown(to, heard.because) : verdictOf(to, heard.message);
}

function verdictOf(id: NodeId, message: Message): Told {
  if (message.kind === "verdict") return { id, ...message };
  return unknown(id, `an answer of kind ${message.kind} was not expected`);
}

function unknown(id: NodeId, refused: string): Told {
  return { id, refused, founding: null, membership: null };
}

function isRefused({ refused }: Told): boolean {
  return refused !== null;
}

function refusals(told: readonly Told[]): readonly string[] {
  return told.filter(isRefused).map(({ id, refused }) => `${id}: ${refused}`);
}

/** Members that stored the list and did not hear the last word of the founding hear it now. */
export async function finishBootstrap(
  options: FormationOptions,
  self: NodeInfo,
  nodes: readonly NodeInfo[],
): Promise<void> {
  const cluster = self.cluster ?? "";
  const waiting = nodes.filter((node) => node.founding && node.cluster === cluster);
  const first = waiting.find((node) => !node.witness);
  if (first === undefined) return;
  const go = { kind: "foundingGo", cluster, first: first.id as NodeId } as const;
  await tellEach(options, waiting.map((node) => node.id as NodeId), go);
}
