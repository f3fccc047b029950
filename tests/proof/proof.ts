/** Runs faults one after the other, each on a healthy cluster of the size that it wants. */
import { isDeepStrictEqual } from "node:util";
import { Ledger } from "../../lab/ledger.ts";
import { whyNoBreaking } from "../live/hosts_disk.ts";
import { HostsLab } from "../live/hosts_lab.ts";
import { act, type Stage } from "./act.ts";
import { countLost, countLostBy } from "./count.ts";
import type { Fault } from "./fault.ts";
import { fakeClockLibrary } from "./faults_time.ts";
import type { Outcome } from "./outcome.ts";
import { messageOf } from "../../lib/message_of.ts";
import { assertSafe, SafetyError } from "../live/safety.ts";
import { SetupTimeout } from "../live/setup_timeout.ts";

const wholeMs = 60_000;
const leaderMs = 10_000;

export interface ProofOptions
  extends Pick<Stage, "awayMs" | "writeEveryMs" | "writers" | "calmMs" | "mixed"> {
  /** All servers share the machine's disk, where a sync costs what it costs; faults of disks keep theirs. */
  readonly sharedDisk?: boolean;
  /** More lines for the group [mysqld] of every server. */
  readonly serverLines?: readonly string[];
}

interface Place {
  readonly hosts: number;
  readonly ownDisks: boolean;
}

/** Keeps one cluster from fault to fault as long as it heals; else it makes a new one. */
export class Proof implements AsyncDisposable {
  readonly #options: ProofOptions;
  #stage: Stage | null = null;
  /** Where the faults of this stage happen. */
  #place: Place | null = null;

  constructor(options: ProofOptions) {
    this.#options = options;
  }

  /**
   * A fault that cannot be brought to its end is an outcome with trouble, and costs the cluster. Rejects
   * with a SetupTimeout, or with a SafetyError if table checksums differ or the previous cluster lost a write.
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
      const trouble = messageOf(error);
      const said = this.#stage?.lab.nodes.map((node) => node.lastWords()) ?? [];
      const lost = await this.#lostByLeader();
      await this.#giveUp();
      const { awayMs } = this.#options;
      return { ...nothingSeen, fault: fault.name, awayMs, lost, trouble, said };
    }
  }

  /**
   * Every write that was ever acknowledged is looked for once more at the end of a cluster; rejects when
   * one is absent. The next fault gets a new cluster.
   */
  async close(): Promise<void> {
    const stage = this.#stage;
    if (stage === null) return;
    try {
      const { lost, where } = await countLost(stage.lab, stage.ledger, 0);
      assertSafe(lost === 0, `${lost} acknowledged writes are lost in the end: ${where}`);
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
    const { serverLines = [] } = this.#options;
    const lab = await HostsLab.open(place.hosts, { ownDisks: place.ownDisks, serverLines });
    this.#stage = { lab, ledger: new Ledger(), ...this.#options };
    this.#place = place;
    if (await lab.whole(wholeMs)) return this.#stage;
    throw new SetupTimeout(
      `Cannot begin as the new cluster is not whole: ${await lab.sentences()}`,
    );
  }

  /** What the leader of a cluster in trouble lacks; NaN where there is none, or it does not say. */
  async #lostByLeader(): Promise<number> {
    const stage = this.#stage;
    if (stage === null || stage.ledger.acknowledged.length === 0) return 0;
    try {
      return await countLostBy(await stage.lab.leader(leaderMs), stage.ledger);
    } catch {
      return NaN;
    }
  }

  async #giveUp(): Promise<void> {
    const stage = this.#stage;
    this.#stage = null;
    await stage?.lab[Symbol.asyncDispose]();
  }
}

/** Why this fault cannot be made on this machine; null when it can. */
export async function whyLeftOut({ needs }: Fault): Promise<string | null> {
  if (needs === "disk") return await whyNoBreaking();
  const faking = needs !== "clock" || fakeClockLibrary() !== null;
  return faking ? null : "libfaketime is not installed; run: apt-get install faketime";
}

const nothingSeen: Omit<Outcome, "fault" | "awayMs" | "trouble"> = {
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
