/** The result of an election that has not been held, by the rules of its voters and its candidate. */
import { committedLacking, type Recorded } from "../data/committed.ts";
import { divergedRefusal } from "../data/diverged.ts";
import { withErrant } from "../data/errant.ts";
import { heardLacking } from "../data/heard.ts";
import type { Reason } from "../model/reason.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { type Certainty, grantOf, isElected, type Requirement, type Standing } from "./vote.ts";
import { coversReduction } from "../model/quorum.ts";

/** A reachable voter. */
export interface Elector extends Certainty, Standing, Pick<Durable, "committed" | "heard"> {
  /** It could grant a vote now. */
  readonly votes: boolean;
  /** What its vote would require of a candidate. */
  readonly promised: Position;
}

export interface Electorate extends Requirement {
  readonly membership: NonNullable<Recorded["membership"]>;
  readonly electors: readonly Elector[];
}

export interface Defeat {
  readonly name: Reason["name"];
  /** The voters that cause it. */
  readonly nodes: readonly NodeId[];
  /** What the first of them has or has promised, and the candidate lacks. */
  readonly lacks: Position;
}

/** Why the candidate would lose, or null. Whether it may campaign is not checked. */
export function defeatOf(
  config: Pick<Config, "positions">,
  candidate: Elector,
  { membership, electors, ...sizes }: Electorate,
): Defeat | null {
  const { cluster } = membership;
  const all = withErrant(config, candidate.position, candidate.errantSet);
  for (const { id, committed = EMPTY_POSITION } of electors) {
    const lacks = committedLacking(config, { committed, membership }, all);
    if (lacks !== EMPTY_POSITION) return { name: "committed_missing", nodes: [id], lacks };
  }
  const ballots = electors.filter(({ id, votes }) => votes && id !== candidate.id).map((one) => {
    const voter = { ...one, position: one.promised };
    const refused = divergedRefusal(config, cluster, { candidate, voter });
    return { ...one, refused, granted: grantOf(config, cluster, { candidate, voter }) };
  });
  const own = { ...candidate, granted: grantOf(config, cluster, { candidate, voter: candidate }) };
  const wins = (given: typeof ballots) => isElected(sizes, own, given);
  if (wins(ballots.filter(({ refused }) => refused === null))) {
    const [first] = electors.flatMap((one) => {
      const lacks = heardLacking(config, { membership, members: [one] }, all);
      return lacks === EMPTY_POSITION ? [] : { nodes: [one.id], lacks };
    });
    return first === undefined ? null : { name: "committed_missing", ...first };
  }
  const refuser = ballots.find(({ refused }) => refused !== null);
  if (refuser?.refused && wins(ballots)) {
    const lacks = config.positions.subtract(refuser.promised, all);
    return { name: refuser.refused.name, nodes: [refuser.id], lacks };
  }
  const { reduced } = sizes;
  if (reduced && !coversReduction(reduced, [own, ...ballots].map(({ id }) => id))) {
    return { name: "writes_elsewhere", nodes: [reduced.leader], lacks: EMPTY_POSITION };
  }
  const nodes = [own, ...ballots]
    .flatMap(({ id, granted }) => granted === "conditional" ? id : []);
  const name = ballots.length + 1 < sizes.needed ? "votes_missing" : "votes_conditional";
  return { name, nodes, lacks: EMPTY_POSITION };
}
