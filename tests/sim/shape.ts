/** The shape of one run: its hosts, its initial members, and what operators will do. */
import {
  type Config,
  type Durable,
  freshDurable,
  type Member,
  type MemberKind,
  type NodeId,
} from "../../raft/model/types.ts";
import { PRIORITY_MAX, readOnlyPolicy } from "../../raft/election/priority.ts";
import { quorumOf } from "../../raft/model/quorum.ts";
import { Random } from "./random.ts";
import type { FakeServer } from "./fake_mysql.ts";
import { compactPositions } from "./transactions.ts";
import { mysqlPort, nameOf } from "./view.ts";

export interface Shape {
  /** Hosts are numbered from 0. */
  readonly hosts: number;
  /** The first hosts are the initial members, all voters except the witness. */
  readonly founders: number;
  readonly witness: number | null;
  /** Hosts without a server that are not members at first. */
  readonly lateWitnesses: readonly number[];
  /** Initial members that only replicate. */
  readonly idle: readonly number[];
  /** The cluster is bootstrapped during the run. */
  readonly fresh: boolean;
  /** Operators add, remove, disable and enable nodes. */
  readonly changes: boolean;
  /** Hosts that never come back after the faults; a majority always does. */
  readonly lost: readonly number[];
  /**
   * The first node has the newest term marker but lacks transactions of the others, which never got
   * that marker. They must recover without a rebuild.
   */
  readonly rivals: boolean;
  /** The servers keep what they received through any restart. */
  readonly careful: boolean;
  /** Hosts that must stay read-only; drawn if omitted. */
  readonly closed?: readonly number[];
  /** The default is 1. */
  readonly minAcknowledgements?: number;
}

type Size = Pick<Shape, "hosts" | "founders" | "witness" | "idle">;

const sizes: readonly Size[] = [
  { hosts: 3, founders: 3, witness: null, idle: [] },
  { hosts: 3, founders: 3, witness: null, idle: [] },
  { hosts: 3, founders: 3, witness: 2, idle: [] },
  { hosts: 4, founders: 4, witness: null, idle: [] },
  { hosts: 5, founders: 5, witness: null, idle: [] },
  { hosts: 5, founders: 5, witness: null, idle: [] },
  { hosts: 7, founders: 7, witness: null, idle: [] },
  { hosts: 4, founders: 3, witness: null, idle: [3] },
  { hosts: 4, founders: 2, witness: null, idle: [] },
  { hosts: 5, founders: 4, witness: null, idle: [4] },
  { hosts: 5, founders: 3, witness: 2, idle: [] },
  { hosts: 6, founders: 5, witness: null, idle: [] },
];

/** If servers can lose received transactions, only the return of all hosts guarantees a leader. */
export function drawShape(random: Random): Shape {
  const size = random.pick(sizes);
  const careful = random.chance(0.5);
  const fresh = random.chance(0.15);
  const changes = random.chance(size.hosts > size.founders ? 0.8 : 0.3);
  const n = size.founders;
  const sparable = size.witness === null ? n - quorumOf(n).q : 1;
  const lostMax = careful && !fresh && !changes && random.chance(0.6) ? sparable : 0;
  const first = size.witness ?? random.below(n);
  const lost = Array.from({ length: lostMax }, (_, place) => (first + place) % n);
  const idle = fresh ? [] : size.idle;
  return { ...size, idle, careful, fresh, changes, lost, rivals: false, lateWitnesses: [] };
}

/** The defaults of a targeted run. */
export const plainShape: Pick<
  Shape,
  "witness" | "lateWitnesses" | "lost" | "fresh" | "changes"
> = {
  witness: null,
  lateWitnesses: [],
  lost: [],
  fresh: false,
  changes: false,
};

/** Exactly three voters from the start. */
export const threeVoters: Pick<Shape, "hosts" | "founders" | "idle"> = {
  hosts: 3,
  founders: 3,
  idle: [],
};

/** Three servers that lose their received transactions at every restart. */
export const forgetfulShape: Shape = {
  hosts: 3,
  founders: 3,
  witness: null,
  lateWitnesses: [],
  idle: [],
  fresh: false,
  changes: false,
  lost: [],
  rivals: false,
  careful: false,
};

export function namesOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => nameOf(index));
}

/** The initial state files: an established cluster, or new nodes. */
export function drawDurables(shape: Shape): readonly Durable[] {
  const members = initialMembers(shape);
  const membership = shape.fresh ? null : { cluster: "cluster", epoch: 1, members };
  return namesOf(shape.hosts).map((name, index) => {
    const invited = index < shape.founders || shape.idle.includes(index);
    const term = shape.rivals ? rivalTerm : 0;
    return { ...freshDurable(`member-${name}`), term, membership: invited ? membership : null };
  });
}

const rivalTerm = 3;

/** Unacknowledged transactions left by incomplete promotions. */
export function makeRivals([first, second, ...others]: readonly FakeServer[]): void {
  first?.commitMarker(rivalTerm);
  second?.commitMarker(rivalTerm - 1);
  second?.commitEmpty();
  for (const other of others) second?.binlog.forEach((transaction) => other.apply(transaction));
}

export function hasNoServer({ witness, lateWitnesses }: Shape, index: number): boolean {
  return index === witness || lateWitnesses.includes(index);
}

export function initialMembers(shape: Shape): readonly Member[] {
  const member = (index: number, kind: MemberKind): Member => {
    const id = nameOf(index) as NodeId;
    return { id, member: `member-${id}`, kind };
  };
  const voters = Array.from(
    { length: shape.founders },
    (_, index) => member(index, index === shape.witness ? "witness" : "voter"),
  );
  return [...voters, ...shape.idle.map((index) => member(index, "idle"))];
}

type Policy = Pick<Config, "priority" | "superIdle" | "zone">;

/** Every second read-only node has no virtual IP configured. */
function hasVip(config: Config, index: number): boolean {
  return readOnlyPolicy(config) === null || index % 2 === 0;
}

const noPolicy: Policy = { priority: PRIORITY_MAX, superIdle: false, zone: "" };

/**
 * Every third run has priorities and zones, with some nodes read-only. The others use the defaults.
 */
function drawPolicies(random: Random, shape: Shape): readonly Policy[] {
  if (!random.chance(0.35)) return [];
  const closed = random.pick([0, 0.3, 0.6]);
  const zones = random.pick([[""], ["north", "south"]]);
  return namesOf(shape.hosts).map(() => ({
    priority: random.chance(closed)
      ? 0
      : random.pick([PRIORITY_MAX, 1 + random.below(PRIORITY_MAX)]),
    superIdle: random.chance(closed / 4),
    zone: random.pick(zones),
  }));
}

export function drawConfigs(
  random: Random,
  shape: Shape,
  { seed, priorities: wanted, timing, configure = (config) => config }: {
    readonly seed: number;
    readonly priorities?: boolean;
    readonly timing?: Partial<Config>;
    readonly configure?: (config: Config) => Config;
  },
): readonly Config[] {
  const policies = wanted === false ? [] : drawPolicies(Random.aside(seed, 29), shape);
  const electionMs = random.pick([600, 900, 1200]);
  // Short enough to end within a fault.
  const graceMs = Random.aside(seed, 37).pick([0, 1000, 2500]);
  return namesOf(shape.hosts).map((name, index) => {
    const config = {
      id: name as NodeId,
      source: { id: name as NodeId, host: name, port: mysqlPort },
      heartbeatMs: electionMs / 6,
      electionMs,
      leaseMs: electionMs - 250,
      graceMs,
      restartMs: electionMs / 2,
      requestMs: electionMs / 3,
      transferMs: 1500,
      lagMsMax: 3_000,
      minAcknowledgements: shape.minAcknowledgements ?? 1,
      witness: hasNoServer(shape, index),
      ...policies[index] ?? noPolicy,
      ...shape.closed?.includes(index) ? { priority: 0 } : {},
      hasVip: true,
      positions: compactPositions,
    };
    return configure({ ...config, ...timing, hasVip: hasVip(config, index) });
  });
}
