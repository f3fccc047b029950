/** Runs faults in sequence, each on a healthy cluster of the size that it needs. */
import { isDeepStrictEqual } from "node:util";
import { verifyWrites } from "../../sandbox/verdict.ts";
import { startCluster } from "../lab/start_cluster.ts";
import { whyNoBreaking } from "../live/support/hosts.ts";
import type { Timing } from "../../sandbox/node_config.ts";
import { act, type Stage, verifyAllNodes } from "./act.ts";
import type { Fault } from "./fault.ts";
import { fakeClockLibrary } from "./faults_time.ts";
import type { Outcome } from "./outcome.ts";
import { messageOf } from "../../lib/text.ts";
import { assertSafe, SafetyError } from "../../sandbox/safety.ts";
import { SetupTimeout } from "../lab/setup_timeout.ts";

const leaderMs = 10_000;

export interface ProofOptions
  extends Pick<Stage, "faultMs" | "writeEveryMs" | "writers" | "calmMs" | "mixed"> {
  /**
   * Puts all servers on the machine's disk, with its real fsync cost. Disk faults still use their
   * own.
   */
  readonly sharedDisk?: boolean;
  /** Extra [mysqld] lines for every server. */
  readonly serverLines?: readonly string[];
  /** Default: standard. */
  readonly timing?: Timing;
}

interface Place {
  readonly hosts: number;
  readonly ownDisks: boolean;
}

/** Reuses one cluster across faults, and replaces it if it does not heal. */
export class Proof implements AsyncDisposable {
  readonly #options: ProofOptions;
  #stage: Stage | null = null;
  /** The cluster that the faults are injected into. */
  #place: Place | null = null;

  constructor(options: ProofOptions) {
    this.#options = options;
  }

  /**
   * An aborted run yields an outcome with `abortReason` and discards the cluster. Rejects with a
   * SetupTimeout, or with a SafetyError if table checksums differ or the previous cluster lost a
   * write.
   */
  async run(fault: Fault): Promise<Outcome> {
    const place = this.#placeFor(fault);
    if (!isDeepStrictEqual(place, this.#place)) await this.close();
    try {
      const stage = this.#stage ?? await this.#open(place);
      const outcome = await act(stage, fault);
      if (outcome.lost > 0) await this.#giveUp();
      return outcome;
    } catch (error) {
      if (error instanceof SafetyError || error instanceof SetupTimeout) {
        await this.#giveUp();
        throw error;
      }
      const abortReason = messageOf(error);
      const said = this.#stage?.cluster.nodes.map((node) => node.logTail()) ?? [];
      const lost = await this.#lostByLeader();
      await this.#giveUp();
      const { faultMs } = this.#options;
      return { ...nothingSeen, fault: fault.name, faultMs, lost, abortReason, said };
    }
  }

  /**
   * Checks all of the cluster's acknowledged writes once more, and rejects if one is missing. The
   * next fault gets a new cluster.
   */
  async close(): Promise<void> {
    const stage = this.#stage;
    if (stage === null) return;
    try {
      const { lost, missing } = await verifyAllNodes(stage.cluster);
      assertSafe(lost === 0, `${lost} acknowledged writes are lost in the end: ${missing}`);
    } finally {
      await this.#giveUp();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#giveUp();
  }

  #placeFor({ hosts, needs }: Fault): Place {
    return { hosts, ownDisks: needs === "disk" || this.#options.sharedDisk !== true };
  }

  async #open(place: Place): Promise<Stage> {
    const { serverLines = [], timing } = this.#options;
    const cluster = await startCluster({
      hosts: "namespace",
      size: place.hosts,
      ownDisks: place.ownDisks,
      serverLines,
      timing,
    });
    this.#stage = { cluster, ...this.#options };
    this.#place = place;
    return this.#stage;
  }

  /** Acknowledged writes missing on the leader of a broken cluster. NaN if no leader responds. */
  async #lostByLeader(): Promise<number> {
    const stage = this.#stage;
    if (stage === null || stage.cluster.ledger.acknowledged.length === 0) return 0;
    try {
      const { cluster } = stage;
      const nodes = [await cluster.waitForPrimary({ deadlineMs: leaderMs })];
      return (await verifyWrites(cluster, cluster.ledger, { nodes })).lost;
    } catch {
      return NaN;
    }
  }

  async #giveUp(): Promise<void> {
    const stage = this.#stage;
    this.#stage = null;
    await stage?.cluster[Symbol.asyncDispose]();
  }
}

/** Why this fault cannot be injected on this machine, or null. */
export async function whyLeftOut({ needs }: Fault): Promise<string | null> {
  if (needs === "disk") return await whyNoBreaking();
  const faking = needs !== "clock" || fakeClockLibrary() !== null;
  return faking ? null : "libfaketime is not installed; run: apt-get install faketime";
}

const nothingSeen: Omit<Outcome, "fault" | "faultMs" | "abortReason"> = {
  outageMs: NaN,
  acknowledged: 0,
  failed: 0,
  unknown: 0,
  lost: 0,
  ghosts: 0,
  twoAcknowledgingMs: 0,
  twoOpenMs: 0,
  twoHoldersMs: 0,
  leader: "same",
  terms: 0,
  timeouts: 0,
  invalid: [],
  revived: 0,
  said: [],
};
