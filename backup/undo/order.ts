/** Orders the changes of an undo by what they need from each other. Pure. */
import { NumberList } from "./number_list.ts";

/**
 * What prevents a row from being restored until another one is: that one has its unique value, is its
 * missing parent, or is a child that references it.
 */
export const obstacles = ["duplicate", "parent", "children"] as const;
export type Obstacle = typeof obstacles[number];

export interface Need {
  readonly change: number;
  readonly obstacle: Obstacle;
}

export interface Order {
  /** Each change follows those that it needs, unless they are in its group. */
  readonly changes: Uint32Array;
  /** By change. Changes that need each other form a group, and are restored in one transaction. */
  readonly groups: Uint32Array;
  /** By change. MySQL checks unique keys row by row, so a lower level needs an earlier statement. */
  readonly levels: Uint32Array;
  /** By change: 1 if its own group needs its unique value, so that the row must be deleted first. */
  readonly vacates: Uint8Array;
  readonly largestGroup: number;
}

/** A directed graph, with a linked list of edges for each change. */
export class Dependencies {
  /** Edges are numbered from 1. */
  readonly #firstEdges: Uint32Array;
  readonly #nextEdges = new NumberList();
  readonly #targets = new NumberList();
  readonly #obstacles = new NumberList();

  constructor(changes: number) {
    this.#firstEdges = new Uint32Array(changes);
  }

  add(change: number, need: Need): void {
    this.#nextEdges.push(this.#firstEdges[change]!);
    this.#targets.push(need.change);
    this.#obstacles.push(obstacles.indexOf(need.obstacle));
    this.#firstEdges[change] = this.#targets.length;
  }

  hasNeeds(change: number): boolean {
    return this.#firstEdges[change] !== 0;
  }

  *needsOf(change: number): Generator<Need> {
    for (let edge = this.#firstEdges[change]!; edge !== 0; edge = this.#nextEdges.at(edge - 1)) {
      const obstacle = obstacles[this.#obstacles.at(edge - 1)]!;
      yield { change: this.#targets.at(edge - 1), obstacle };
    }
  }

  order(): Order {
    const { length } = this.#firstEdges;
    const changes = new Uint32Array(length);
    const groups = new Uint32Array(length);
    const levels = new Uint32Array(length);
    const vacates = new Uint8Array(length);
    let ordered = 0;
    let largestGroup = 0;
    this.#visitGroups((members) => {
      changes.set(members, ordered);
      ordered += members.length;
      largestGroup = Math.max(largestGroup, members.length);
      for (const member of members) groups[member] = ordered;
      let level = 0;
      for (const member of members) {
        for (const { change, obstacle } of this.needsOf(member)) {
          if (obstacle !== "duplicate") continue;
          if (groups[change] === ordered) vacates[change] = 1;
          else level = Math.max(level, levels[change]! + 1);
        }
      }
      for (const member of members) levels[member] = level;
    });
    return { changes, groups, levels, vacates, largestGroup };
  }

  /** Tarjan's algorithm for strongly connected components, without recursion. */
  #visitGroups(visit: (members: Uint32Array) => void): void {
    const edges = this.#firstEdges.slice();
    const finished = 2 ** 32 - 1;
    // The lowest position in `stack` that a change reaches, from 1.
    const lowest = new Uint32Array(edges.length);
    const stack = new Uint32Array(edges.length);
    const path = new Uint32Array(edges.length);
    let stacked = 0;
    let depth = 0;
    const enter = (change: number) => {
      stack[stacked++] = path[depth++] = change;
      lowest[change] = stacked;
    };
    for (let root = 0; root < edges.length; root++) {
      if (lowest[root] === 0) enter(root);
      while (depth > 0) {
        const change = path[depth - 1]!;
        const edge = edges[change]!;
        if (edge !== 0) {
          const target = this.#targets.at(edge - 1);
          if (lowest[target] === 0) {
            enter(target);
            continue;
          }
          lowest[change] = Math.min(lowest[change]!, lowest[target]!);
          edges[change] = this.#nextEdges.at(edge - 1);
          continue;
        }
        depth--;
        const start = lowest[change]! - 1;
        if (stack[start] !== change) continue;
        const members = stack.subarray(start, stacked);
        for (const member of members) lowest[member] = finished;
        visit(members);
        stacked = start;
      }
    }
  }
}

/** Divides ordered changes between two groups, near the middle. Null if they are one group. */
export function halves(changes: readonly number[], { groups }: Order) {
  const middle = groups[changes[changes.length >> 1]!];
  const isMiddle = (change: number) => groups[change] === middle;
  const at = changes.findIndex(isMiddle) || changes.findLastIndex(isMiddle) + 1;
  return at === changes.length ? null : [changes.slice(0, at), changes.slice(at)];
}
