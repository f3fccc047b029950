/**
 * The coordinator of "cluster add" on new nodes: reserve, store, start, each step on all nodes
 * before the next. It stops if its agent dies, and the operator runs it again.
 */
import type { BootstrapMessage, Verdict } from "../../raft/model/message.ts";
import type { Bootstrap, Member, NodeId } from "../../raft/model/types.ts";
import type { Adoption } from "./adoption.ts";
import type { SimAgent } from "./agent.ts";
import { ask, type AskingWorld } from "./asking.ts";
import type { Random } from "./random.ts";
import { nameOf } from "./view.ts";

export interface CoordinatorContext extends AskingWorld {
  readonly random: Random;
  /** Set if the cluster keeps a running primary. */
  readonly adoption?: Adoption;
}

/** The members' replies; null after a timeout. */
type Heard = (verdicts: readonly (Verdict | null)[]) => void;

const roundMs = 400;
const vainMax = 3;
const againMsMax = 1200;

export class Coordinator {
  readonly #environment: CoordinatorContext;
  /** The node on which the operator runs "cluster add". */
  readonly #at: number;
  readonly #members: readonly Member[];
  /** When the operator gives up. */
  readonly #untilMs: number;
  readonly #mark: string;
  #drawn = 0;
  /** Attempts that found nodes reserved for another bootstrap. */
  #vain = 0;

  constructor(
    world: CoordinatorContext,
    wanted: {
      readonly at: number;
      readonly members: readonly Member[];
      readonly untilMs: number;
      /** Distinguishes its cluster ids from those of another operator on this node. */
      readonly mark?: string;
    },
  ) {
    this.#mark = wanted.mark ?? "";
    this.#untilMs = wanted.untilMs;
    this.#environment = world;
    this.#at = wanted.at;
    this.#members = wanted.members;
  }

  /** Runs the command, and repeats it until this node is in a cluster. */
  run(): void {
    const { clock, random } = this.#environment;
    clock.after(random.between(50, againMsMax), () => {
      const agent = this.#agent(this.#at);
      const disks = this.#members.map((member) => this.#agent(indexOf(member.id)).disk);
      // A list that any node has stored must be completed.
      if (clock.now > this.#untilMs && disks.every((disk) => disk.membership === null)) return;
      const done = disks.every((disk) => disk.membership !== null && disk.bootstrap === null);
      if (done) return;
      this.run();
      if (agent.alive) this.#found(agent);
    });
  }

  #found(own: SimAgent): void {
    const disks = this.#members.map((member) => this.#agent(indexOf(member.id)).disk);
    const begun = disks.find((disk) => disk.bootstrap !== null && disk.membership !== null);
    const members = this.#members.map((member) => member.id);
    const list = begun?.membership?.members.map((member) => member.id) ?? members;
    if (list.join() !== members.join()) return;
    const settled = disks.some((disk) => disk.membership !== null && disk.bootstrap === null);
    if (settled && begun === undefined) return;
    const drawn = `${nameOf(this.#at)}${own.run}-${++this.#drawn}${this.#mark}`;
    const cluster = begun?.membership?.cluster ?? drawn;
    if (begun !== undefined) return this.#store(cluster, { begun: true });
    const bootstrap = { cluster, coordinator: nameOf(this.#at) as NodeId, members };
    this.#tellHereFirst({ kind: "bootstrapReserve", bootstrap }, (verdicts) => {
      if (refused(verdicts)) this.#givenUp(cluster, verdicts);
      else this.#store(cluster, { begun: false });
    });
  }

  /** After a few failed attempts, asks the coordinators of other bootstraps to cancel them. */
  #givenUp(cluster: string, verdicts: readonly (Verdict | null)[]): void {
    this.#release(cluster);
    const rivals = verdicts.flatMap((verdict) =>
      verdict !== null && verdict.refused !== null ? verdict.bootstrap ?? [] : []
    ).filter((other) => other.cluster !== cluster);
    if (rivals.length > 0 && ++this.#vain % vainMax === 0) rivals.forEach((one) => this.#end(one));
  }

  /**
   * Once the coordinator is released, its list is never stored, so the others can be released too.
   */
  #end({ cluster, coordinator, members }: Bootstrap): void {
    const release = { kind: "bootstrapCancel", cluster } as const;
    const named = (wanted: (id: NodeId) => boolean) =>
      this.#members.filter(({ id }) => members.includes(id) && wanted(id));
    this.#tellEach(named((id) => id === coordinator), release, ([own]) => {
      if (own === undefined || own === null || own.refused !== null) return;
      if (own.membership?.cluster === cluster) return;
      this.#tellEach(named((id) => id !== coordinator), release, () => {});
    });
  }

  #release(cluster: string): void {
    this.#tellAll({ kind: "bootstrapCancel", cluster }, () => {});
  }

  #store(cluster: string, how: { readonly begun: boolean }): void {
    const { adoption } = this.#environment;
    if (adoption?.mark() === false) return how.begun ? undefined : this.#release(cluster);
    const adopted = adoption && { adoptedPrimary: adoption.primary };
    const membership = { cluster, epoch: 1, members: this.#members, ...adopted };
    this.#tellHereFirst({ kind: "bootstrapStore", membership, ...how }, (verdicts) => {
      const [own] = verdicts;
      if (refused(verdicts)) {
        const nowhere = !how.begun && own !== null && own?.refused !== null;
        return nowhere ? this.#release(cluster) : undefined;
      }
      const first = this.#members.find((member) => member.kind !== "witness")?.id ?? ("" as NodeId);
      const start = { kind: "bootstrapStart", cluster, first } as const;
      if (adoption === undefined) return this.#tellAll(start, () => {});
      // The primary's agent sends this to itself.
      const at = indexOf(adoption.primary);
      adoption.protect(
        membership,
        () => ask(this.#environment, { at, to: at, cluster: null, message: start }, () => {}),
      );
    });
  }

  /** Asks the coordinator's own node first, and no other if it refuses. */
  #tellHereFirst(message: BootstrapMessage, then: Heard): void {
    const others = this.#members.filter(({ id }) => indexOf(id) !== this.#at);
    const own = this.#members.filter(({ id }) => indexOf(id) === this.#at);
    this.#tellEach(own, message, (here) => {
      if (refused(here)) return then(here);
      this.#tellEach(others, message, (there) => then([...here, ...there]));
    });
  }

  #tellAll(message: BootstrapMessage, then: Heard): void {
    this.#tellEach(this.#members, message, then);
  }

  /** Continues when all have replied or the round times out, if the agent is still running. */
  #tellEach(members: readonly Member[], message: BootstrapMessage, then: Heard): void {
    const { clock } = this.#environment;
    const run = this.#agent(this.#at).run;
    const verdicts: (Verdict | null)[] = members.map(() => null);
    let over = false;
    const finish = () => {
      if (over || this.#agent(this.#at).run !== run) return;
      over = true;
      then(verdicts);
    };
    members.forEach((member, place) => {
      const to = indexOf(member.id);
      ask(this.#environment, { at: this.#at, to, cluster: null, message }, (answer) => {
        if (over || answer.kind !== "verdict") return;
        verdicts[place] = answer;
        if (verdicts.every((verdict) => verdict !== null)) finish();
      });
    });
    clock.after(roundMs, finish);
  }

  #agent(index: number): SimAgent {
    return this.#environment.agents[index] as SimAgent;
  }
}

function refused(verdicts: readonly (Verdict | null)[]): boolean {
  return verdicts.some((verdict) => verdict === null || verdict.refused !== null);
}

function indexOf(id: NodeId): number {
  return id.charCodeAt(0) - "a".charCodeAt(0);
}
