/** Orders the changes of an undo by what they need from each other. Pure. */
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";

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
  readonly changes: NumberList;
  /** By change. Changes that need each other form a group, and are restored in one transaction. */
  readonly groups: NumberList;
  /** By change. MySQL checks unique keys row by row, so a lower level needs an earlier statement. */
  readonly levels: NumberList;
  /** By change: 1 if its own group needs its unique value, so that the row must be deleted first. */
  readonly vacates: NumberList;
  readonly largestGroup: number;
  /** By change. A part is a group, or several that are tied. It is adjacent, and commits together. */
  readonly parts: NumberList;
  /** By part: 1 if it has tied changes, so that one conflict prevents all of it. */
  readonly isTied: NumberList;
}

/** Positions in `Order.changes`, without `end`. It has whole parts. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** In place of an obstacle. */
const tie = obstacles.length;

/** A directed graph, with a linked list of edges for each change. */
export class Dependencies {
  readonly #pages: NumberPages;
  readonly #count: number;
  /** Edges are numbered from 1. */
  readonly #firstEdges: NumberList;
  readonly #nextEdges: NumberList;
  readonly #targets: NumberList;
  readonly #obstacles: NumberList;
  /** By change. */
  readonly #isTied: NumberList;

  constructor(pages: NumberPages, changes: number) {
    this.#pages = pages;
    this.#count = changes;
    this.#firstEdges = new NumberList(pages);
    this.#nextEdges = new NumberList(pages);
    this.#targets = new NumberList(pages);
    this.#obstacles = new NumberList(pages);
    this.#isTied = new NumberList(pages);
  }

  add(change: number, need: Need): void {
    this.#addEdge(change, need.change, obstacles.indexOf(need.obstacle));
  }

  /** Neither may be restored without the other. */
  tie(one: number, other: number): void {
    this.#addEdge(one, other, tie);
    this.#addEdge(other, one, tie);
    this.#isTied.set(one, 1);
  }

  /** A tie counts too. */
  hasNeeds(change: number): boolean {
    return this.#firstEdges.at(change) !== 0;
  }

  *needsOf(change: number): Generator<Need> {
    for (let edge = this.#firstEdges.at(change); edge !== 0; edge = this.#nextEdges.at(edge - 1)) {
      const obstacle = obstacles[this.#obstacles.at(edge - 1)];
      if (obstacle !== undefined) yield { change: this.#targets.at(edge - 1), obstacle };
    }
  }

  order(): Order {
    const changes = new NumberList(this.#pages);
    const groups = new NumberList(this.#pages);
    const levels = new NumberList(this.#pages);
    const vacates = new NumberList(this.#pages);
    let largestGroup = 0;
    this.#visitComponents(false, (members) => {
      const start = changes.length;
      for (const member of members) changes.push(member);
      const group = changes.length;
      largestGroup = Math.max(largestGroup, changes.length - start);
      for (const member of changes.values(start)) groups.set(member, group);
      let level = 0;
      for (const member of changes.values(start)) {
        for (const { change, obstacle } of this.needsOf(member)) {
          if (obstacle !== "duplicate") continue;
          if (groups.at(change) === group) vacates.set(change, 1);
          else level = Math.max(level, levels.at(change) + 1);
        }
      }
      for (const member of changes.values(start)) levels.set(member, level);
    });
    const byNeeds = { changes, groups, levels, vacates, largestGroup };
    const withoutTies = { ...byNeeds, parts: groups, isTied: new NumberList(this.#pages) };
    return this.#isTied.length === 0 ? withoutTies : { ...byNeeds, ...this.#inParts(changes) };
  }

  #addEdge(change: number, target: number, obstacle: number): void {
    this.#nextEdges.push(this.#firstEdges.at(change));
    this.#targets.push(target);
    this.#obstacles.push(obstacle);
    this.#firstEdges.set(change, this.#targets.length);
  }

  /** Within a part, the changes keep their order. A part has the number of its first position. */
  #inParts(ordered: NumberList): Pick<Order, "changes" | "parts" | "isTied"> {
    const parts = new NumberList(this.#pages);
    const isTied = new NumberList(this.#pages);
    let position = 0;
    this.#visitComponents(true, (members) => {
      const part = position;
      for (const member of members) {
        parts.set(member, part);
        if (this.#isTied.at(member) === 1) isTied.set(part, 1);
        position++;
      }
    });
    const changes = new NumberList(this.#pages);
    const placed = new NumberList(this.#pages);
    for (const change of ordered) {
      const part = parts.at(change);
      changes.set(part + placed.at(part), change);
      placed.set(part, placed.at(part) + 1);
    }
    return { changes, parts, isTied };
  }

  /** Tarjan's algorithm for strongly connected components, without recursion. */
  #visitComponents(followsTies: boolean, visit: (members: Iterable<number>) => void): void {
    // By change: the next edge to follow.
    const edges = new NumberList(this.#pages);
    const finished = 2 ** 32 - 1;
    // The lowest position in `stack` that a change reaches, from 1.
    const lowest = new NumberList(this.#pages);
    const stack = new NumberList(this.#pages);
    const path = new NumberList(this.#pages);
    const enter = (change: number) => {
      stack.push(change);
      path.push(change);
      lowest.set(change, stack.length);
      edges.set(change, this.#firstEdges.at(change));
    };
    for (let root = 0; root < this.#count; root++) {
      if (lowest.at(root) === 0) enter(root);
      while (path.length > 0) {
        const change = path.at(path.length - 1);
        const edge = edges.at(change);
        if (edge !== 0) {
          const isFollowed = followsTies || this.#obstacles.at(edge - 1) !== tie;
          const target = isFollowed ? this.#targets.at(edge - 1) : change;
          if (lowest.at(target) === 0) {
            enter(target);
            continue;
          }
          lowest.set(change, Math.min(lowest.at(change), lowest.at(target)));
          edges.set(change, this.#nextEdges.at(edge - 1));
          continue;
        }
        path.truncate(path.length - 1);
        const start = lowest.at(change) - 1;
        if (stack.at(start) !== change) continue;
        for (const member of stack.values(start)) lowest.set(member, finished);
        visit(stack.values(start));
        stack.truncate(start);
      }
    }
  }
}

export function changesIn({ changes }: Order, { start, end }: Span): IteratorObject<number> {
  return changes.values(start).take(end - start);
}

export function* partsIn({ changes, parts }: Order, span: Span): Generator<Span> {
  for (let start = span.start, end = start + 1; start < span.end; end++) {
    if (end < span.end && parts.at(changes.at(end)) === parts.at(changes.at(start))) continue;
    yield { start, end };
    start = end;
  }
}

/** Divides a span between two parts, near the middle. Null if it is one part. */
export function halves(order: Order, span: Span): readonly Span[] | null {
  const middle = partsIn(order, span).find(({ end }) => 2 * end > span.start + span.end)!;
  const at = middle.start > span.start ? middle.start : middle.end;
  return at === span.end ? null : [{ ...span, end: at }, { ...span, start: at }];
}
