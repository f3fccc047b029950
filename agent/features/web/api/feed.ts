/**
 * The one source of cluster documents for all API clients. Members are polled only while there is a subscriber,
 * and the cost does not depend on the number of subscribers.
 *
 * Each member is polled on its own. A failover therefore appears as soon as the new primary reports it, without
 * waiting for the call to the failed host to time out.
 */
import { Periodic } from "../../../../lib/periodic.ts";
import type { Cluster } from "../../../transport/rpc/agents.ts";
import {
  askStatus,
  type ClusterView,
  gatherCluster,
  newestOf,
  statusesOf,
  type StatusResult,
} from "../../../diagnosis/cluster/gather.ts";
import { clusterDocument, fingerprintOf } from "./document.ts";
import type { ClusterDocument, Job } from "../../../api/schemas.ts";
import type { Context } from "../../context.ts";
import { callOrNull } from "../../peer_calls.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";

export interface FeedOptions extends Pick<Context, "clock" | "date"> {
  readonly cluster: Cluster;
  readonly tls: () => boolean;
  /** The configured virtual IP; empty for none. */
  readonly vip: string;
  readonly onFault: (error: unknown) => void;
}

export interface Snapshot {
  readonly gathered: ClusterView;
  readonly document: ClusterDocument;
  /** The document as JSON. */
  readonly text: string;
}

interface Member {
  readonly answer: StatusResult;
  readonly jobs: readonly Job[];
  readonly holdsVip: boolean;
}

const pollMs = 200;
const deadlineMs = 1_000;
/** An unchanged document is repeated, so that a client can tell a quiet cluster from a lost connection. */
const repeatMs = 750;

export class Feed implements Disposable {
  readonly #options: FeedOptions;
  readonly #listeners = new Set<(snapshot: Snapshot) => void>();
  #polling: Polling | null = null;
  #cached: { readonly snapshot: Promise<Snapshot>; untilMs: number } | null = null;

  constructor(options: FeedOptions) {
    this.#options = options;
  }

  /** Concurrent callers share one round of calls, and its result is reused briefly. */
  current(): Promise<Snapshot> {
    const { clock } = this.#options;
    if (this.#cached !== null && clock.now() < this.#cached.untilMs) return this.#cached.snapshot;
    const cached = {
      untilMs: Infinity,
      snapshot: this.#gather().finally(() => cached.untilMs = clock.now() + pollMs),
    };
    this.#cached = cached;
    return cached.snapshot;
  }

  /** Makes the effect of a change visible to the next request. */
  invalidate(): void {
    this.#cached = null;
  }

  /** Returns the function that ends the subscription. */
  subscribe(listener: (snapshot: Snapshot) => void): () => void {
    this.#listeners.add(listener);
    this.#polling ??= new Polling(this.#options, (snapshot) => {
      for (const subscriber of this.#listeners) subscriber(snapshot);
    });
    if (this.#polling.last !== null) listener(this.#polling.last);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this[Symbol.dispose]();
    };
  }

  [Symbol.dispose](): void {
    this.#polling?.stop();
    this.#polling = null;
  }

  async #gather(): Promise<Snapshot> {
    const { cluster } = this.#options;
    const gathered = await gatherCluster(cluster, deadlineMs);
    const members = await Promise.all(
      gathered.nodes.map((answer) => readMember(this.#options, answer)),
    );
    const document = documentOf(this.#options, gathered, members);
    return { gathered, document, text: JSON.stringify(document) };
  }
}

/** Polls every member, and publishes a snapshot when something has changed. */
class Polling {
  last: Snapshot | null = null;
  readonly #options: FeedOptions;
  readonly #publish: (snapshot: Snapshot) => void;
  readonly #pollers = new Map<string, Periodic>();
  readonly #members = new Map<string, Member>();
  readonly #publisher: Periodic;
  #published = { at: -Infinity, fingerprint: "" };

  constructor(options: FeedOptions, publish: (snapshot: Snapshot) => void) {
    this.#options = options;
    this.#publish = publish;
    const { clock, onFault: onError } = options;
    this.#publisher = new Periodic({
      clock,
      onError,
      intervalMs: pollMs / 2,
      run: () => this.#update(),
    });
    this.#poll([options.cluster.local]);
    this.#publisher.start(0);
  }

  stop(): void {
    this.#publisher.stop();
    this.#poll([]);
  }

  #poll(ids: readonly string[]): void {
    for (const [id, poller] of this.#pollers) {
      if (ids.includes(id)) continue;
      poller.stop();
      this.#pollers.delete(id);
      this.#members.delete(id);
    }
    for (const id of ids) {
      if (!this.#pollers.has(id)) this.#pollers.set(id, this.#pollerOf(id).start(0));
    }
  }

  #pollerOf(id: string): Periodic {
    const { cluster, clock, onFault: onError } = this.#options;
    let details = { at: -Infinity, state: "" };
    const run = async () => {
      const answer = await askStatus(cluster, id, deadlineMs);
      const [status] = statusesOf([answer]);
      const state = [status?.role, status?.mysql.option, status?.backup.state].join();
      const known = this.#members.get(id);
      // Jobs and the virtual IP change rarely, and mostly together with the role.
      const due = known === undefined || state !== details.state ||
        clock.now() - details.at >= repeatMs;
      const member = due ? await readMember(this.#options, answer) : { ...known, answer };
      if (due) details = { at: clock.now(), state };
      if (this.#pollers.has(id)) this.#members.set(id, member);
    };
    return new Periodic({ clock, onError, intervalMs: pollMs, run });
  }

  #update(): void {
    const { cluster: { local }, clock } = this.#options;
    const answers = [...this.#members.values()].map(({ answer }) => answer);
    if (statusesOf(answers).length === 0) return;
    const view = newestOf(answers);
    const ids = view.members.length === 0 ? [local] : view.members;
    this.#poll([local, ...ids]);
    const members = ids.flatMap((id) => this.#members.get(id) ?? []);
    // The first call to a member is still running.
    if (members.length < ids.length) return;
    const gathered = { view, nodes: members.map(({ answer }) => answer) };
    const document = documentOf(this.#options, gathered, members);
    const fingerprint = fingerprintOf(document);
    if (
      fingerprint === this.#published.fingerprint && clock.now() - this.#published.at < repeatMs
    ) return;
    this.#published = { at: clock.now(), fingerprint };
    this.last = { gathered, document, text: JSON.stringify(document) };
    this.#publish(this.last);
  }
}

async function readMember({ cluster, vip }: FeedOptions, answer: StatusResult): Promise<Member> {
  if ("failed" in answer) return { answer, jobs: [], holdsVip: false };
  const { id: node } = answer;
  const call = { params: {}, deadlineMs };
  const [listed, address] = await Promise.all([
    callOrNull(cluster, node, { ...call, method: "jobs.list" }),
    vip === "" ? null : callOrNull(cluster, node, { ...call, method: "node.vip" }),
  ]);
  const running = listed?.jobs.filter(({ state }) => state === "running") ?? [];
  return {
    answer,
    jobs: running.map((job) => ({ node, ...encodeKeys(job) })),
    holdsVip: address?.held ?? false,
  };
}

function documentOf(
  { cluster, date, tls, vip }: FeedOptions,
  gathered: ClusterView,
  members: readonly Member[],
): ClusterDocument {
  const holders = members.filter(({ holdsVip }) => holdsVip).map(({ answer }) => answer.id);
  // The last reply of a failed primary may still claim the address.
  const holder = holders.find((id) => id === gathered.view?.id) ?? holders[0] ?? null;
  return clusterDocument(gathered, {
    at: new Date(date()).toISOString(),
    node: cluster.local,
    tls: tls(),
    vip: vip === "" ? null : { address: vip, holder },
    jobs: members.flatMap(({ jobs }) => jobs),
  });
}
