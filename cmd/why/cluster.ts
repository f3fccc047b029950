/** `xenon why`: the whole cluster. What its first line says, and what stands behind that. */
import type { Gathered, NodeAnswer, Unanswered } from "../calls/gather.ts";
import { assessCluster, pauseOf, type Verdict } from "../cluster/verdict.ts";
import { sentenceOf } from "../cluster/node_json.ts";
import { oneLine } from "../cluster/node_tables.ts";
import type { Change } from "../../agent/history/changes.ts";
import { plural } from "../../lib/plural.ts";
import { describeChange, timeOf } from "../history/show.ts";
import { type Advice, adviceFor } from "./advice.ts";
import { type CandidateOutlook, describePolicy, nextLeader, type Outlook } from "./next_leader.ts";
import { type Loss, nextLosses, unavailableVoters } from "./next_loss.ts";
import type { Line, Section } from "./sections.ts";

/** With fewer the loss of any host stops writes, or they wait for nobody. */
const spareVoters = 3;

/** What a command prints, for people and for programs. */
export interface Explained<Judged = Verdict> {
  readonly verdict: Judged;
  readonly sections: readonly Section[];
  /** The same for programs. */
  readonly value: Readonly<Record<string, unknown>>;
}

/** Everything that can be said of a cluster whose nodes were asked. */
export function explainCluster(seen: Gathered | Unanswered, last: Change | null): Explained {
  const verdict = assessCluster(seen);
  const { nodes, view } = seen;
  const advice = [
    ...nodes.flatMap(adviceFor),
    ...withoutMajority(seen, verdict),
    ...withoutSpare(seen),
    ...withoutSwitchover(seen),
  ];
  // While writes are open only who needs help has something to say.
  const telling = verdict.name === "writes_open"
    ? nodes.filter(({ id }) => advice.some(({ node }) => node === id))
    : nodes;
  const saying = telling.map((node) => ({ node: node.id, sentence: sentenceOf(node) }));
  const said = { title: "What the nodes say", lines: saying };
  const remedies = { title: "What to do", lines: remediesOf(advice, verdict) };
  const pause = pauseOf(nodes);
  const switchover = view?.switchover ?? null;
  const common = {
    verdict,
    pause,
    cooldown: view?.cooldown ?? null,
    switchover,
    advice,
    nodes: nodes.map(nodeJson),
    lastChange: last,
  };
  const changed = { title: "The last change of leadership", lines: lastLines(last) };
  if (view === null || view.cluster === null) {
    return {
      verdict,
      sections: [said, changed, remedies],
      value: { ...common, next: null, losses: [] },
    };
  }
  const leads = view.role === "LEADER";
  const next = nextLeader(seen, leads ? [view.id] : []);
  const losses = nextLosses(seen);
  const away = unavailableVoters({ nodes, view });
  const title = leads ? `Who would follow ${view.id} as leader` : "Who would win an election now";
  return {
    verdict,
    sections: [
      said,
      changed,
      { title, lines: outlookLines(next) },
      { title: "If one more is lost", lines: losses.map((loss) => lossLine(loss, away)) },
      remedies,
    ],
    value: { ...common, leader: leads ? view.id : null, term: view.term, next, losses },
  };
}

/** Only somebody who has seen the hosts knows that they will never come back. */
function withoutMajority(seen: Gathered | Unanswered, { name }: Verdict): readonly Advice[] {
  if (seen.view === null || name !== "majority_silent") return [];
  const answers = (id: string) =>
    seen.nodes.some((node) => node.id === id && node.kind === "answered");
  const best = nextLeader(seen).chances.find(({ id }) => answers(id));
  if (best === undefined) return [];
  const sentence = "if the others are gone for good, see what going on without them would cost: " +
    `xenon cluster failover --to ${best.id}`;
  return [{ node: best.id, name: "majority_gone", sentence }];
}

/** After the loss of hosts that never come back, nothing else asks for new ones. */
function withoutSpare({ view }: Gathered | Unanswered): readonly Advice[] {
  if (view === null || view.role !== "LEADER" || view.voters.length >= spareVoters) return [];
  const sentence = `add hosts until there are ${spareVoters} voters, so that one may be lost: ` +
    "xenon cluster add HOST";
  return [{ node: view.id, name: "voters_few", sentence }];
}

/** An order that came to nothing while nobody looked. */
function withoutSwitchover({ view }: Gathered | Unanswered): readonly Advice[] {
  if (!view?.switchover?.refused) return [];
  const sentence = "when nothing is in the way any more, hand over: xenon cluster switchover; or " +
    "forget it: xenon cluster switchover --cancel";
  return [{ node: view.id, name: "switchover_refused", sentence }];
}

function remediesOf(advice: readonly Advice[], { name }: Verdict): readonly Line[] {
  const due = name === "leader_missing" || name === "leader_opening";
  const well = due ? "Wait some seconds: all nodes are well" : "Nothing: all nodes are well";
  if (advice.length === 0) return [{ node: "", sentence: well }];
  return advice.map(({ node, sentence }) => ({ node, sentence }));
}

/** How the last leader came, and why it went where nobody has followed it. */
function lastLines(last: Change | null): readonly Line[] {
  if (last === null) return [];
  const { ended, leader } = last;
  const came = { node: "", sentence: describeChange(last) };
  if (ended === null) return [came];
  const sentence = `${leader} leads no more since ${timeOf(ended.at)}: ${oneLine(ended.sentence)}`;
  return [{ node: "", sentence }, came];
}

function outlookLines({ winner, chances, votes, needed }: Outlook): readonly Line[] {
  const short = votes < needed
    ? [{
      node: "",
      sentence: `Nobody: an election needs ${plural(needed, "vote")}, and ${votes} would be there`,
    }]
    : [];
  return [...short, ...chances.map((chance) => chanceLine(chance, winner))];
}

function chanceLine({ id, hindrance, ...policy }: CandidateOutlook, winner: string | null): Line {
  if (hindrance !== null) return { node: id, sentence: `no: ${hindrance.sentence}` };
  if (winner === null) return { node: id, sentence: "could lead, with enough votes" };
  const could = id === winner ? "would lead" : "could lead as well";
  return { node: id, sentence: `${could}${describePolicy(policy)}` };
}

/** What the loss of one node would mean, where so many voters are away already. */
export function lossLine({ node, then, successor, doubt }: Loss, away: number): Line {
  const back = away === 0 ? "until it is back" : "until it or another voter is back";
  const words = {
    writes_go_on: "writes go on",
    another_leads: doubt === undefined
      ? `${successor} takes over within seconds`
      : `${successor} may take over, but has a trouble: ${doubt}`,
    writes_wait: `writes wait ${back}`,
    writes_down: `writes are down ${back}`,
  };
  return { node, sentence: words[then] };
}

/** What scripts ask of a node when they wonder why. */
export function nodeJson(node: NodeAnswer): Readonly<Record<string, unknown>> {
  const { id } = node;
  if (node.kind === "missing") {
    return { id, answered: false, how: node.how ?? "unreachable", sentence: sentenceOf(node) };
  }
  const { role, reasons, unfit, troubles } = node.status;
  return { id, answered: true, role, sentence: sentenceOf(node), reasons, unfit, troubles };
}
