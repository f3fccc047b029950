/** What `xenon doctor` asks the agents of a cluster: how each host is, and whether they can work together. */
import { compareMembers, type Member } from "../../agent/doctor/cluster_checks.ts";
import { type Finding, good } from "../../agent/doctor/finding.ts";
import type { Checkup } from "../../agent/doctor/wire_checkup.ts";
import { lastChoices } from "../../agent/troubles/trouble.ts";
import { gatherAnywhere, type NodeAnswer } from "../calls/gather.ts";
import { factsDeadlineMs } from "../calls/open.ts";
import { CommandError } from "../exit.ts";
import type { CommonOptions } from "../options.ts";
import type { Answer, Cluster, World } from "../ports.ts";
import { adviceFor } from "../why/advice.ts";
import type { Found } from "./show.ts";
import type { MethodCall, MethodName, Result } from "../../agent/rpc/methods.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

/** A new login may wait ten seconds for a name server, and there are several one after the other. */
const usualCheckMs = 40_000;

export interface OwnHost {
  /** Null where it was not looked over. */
  readonly checkup: Checkup | null;
  readonly common: CommonOptions;
  readonly world: Pick<World, "date">;
}

export interface ClusterFindings {
  readonly findings: readonly Found[];
  /** That members did not answer: nobody knows how these are. */
  readonly silence: readonly Found[];
  /** Does this host lead? */
  readonly leads: boolean;
}

export const noCluster: ClusterFindings = { findings: [], silence: [], leads: false };

/** Nothing for a host that is in no cluster. */
export async function checkCluster(cluster: Cluster, own: OwnHost): Promise<ClusterFindings> {
  const seen = await gatherAnywhere(cluster, factsDeadlineMs(own.common)).catch(notInCluster);
  if (seen === null || seen.view !== null && seen.view.cluster === null) {
    return noCluster;
  }
  const answering = seen.nodes.filter(({ kind }) => kind === "answered").map(({ id }) => id);
  const others = answering.filter((id) => id !== cluster.local);
  const asked = await Promise.all(others.map((id) => checkupOfMember(cluster, id, own)));
  const members: readonly Member[] = [
    ...own.checkup === null ? [] : [{ id: cluster.local, checkup: own.checkup, aheadMs: 0 }],
    ...asked.flatMap((one) => "checkup" in one ? [one] : []),
  ];
  const [proof, ways] = await Promise.all([
    prove(cluster, answering, own),
    copyWays(cluster, members, own),
  ]);
  const looked = new Set(members.map(({ id }) => id));
  const findings = [
    ...seen.nodes.flatMap((node) =>
      toldBy(node, { looked: looked.has(node.id), proven: proof.known })
    ),
    ...asked.flatMap((one) =>
      "checkup" in one ? one.checkup.findings.map((found) => ({ ...found, node: one.id })) : [one]
    ),
    ...[...compareMembers(members), ...proof.findings, ...ways].map((one) => ({
      node: "",
      ...one,
    })),
  ];
  const { view } = seen;
  return {
    findings,
    silence: seen.nodes.flatMap(silenceOf),
    leads: view !== null && view.role === "LEADER" && view.id === cluster.local,
  };
}

/** A host whose agent does not run yet, and whose files name no cluster. */
function notInCluster(error: unknown): null {
  if (error instanceof CommandError) return null;
  throw error;
}

function ask<M extends MethodName>(
  cluster: Cluster,
  endpoint: string,
  { common, ...call }: MethodCall<M> & { readonly common: CommonOptions },
): Promise<Answer<Result<M>>> {
  return callAgent(cluster, endpoint, { ...call, deadlineMs: common.timeoutMs ?? usualCheckMs });
}

async function checkupOfMember(
  cluster: Cluster,
  id: string,
  { common, world }: OwnHost,
): Promise<Member | Found> {
  const answer = await ask(cluster, id, { method: "node.checkup", params: {}, common });
  if (answer.kind === "answered") {
    return { id, checkup: answer.result, aheadMs: answer.result.date - world.date() };
  }
  const { because } = answer;
  return {
    node: id,
    severity: "note",
    name: "agent_older",
    about: "",
    sentence: `its agent does not check its own host: ${because}`,
    fix: "update it, or run xenon doctor there",
  };
}

/** What the same look at the host says better, and newer. */
const ofHosts: ReadonlySet<string> = new Set([
  ...["server_unfit", "disk_nearly_full", "privilege_missing", "semi_sync_missing"],
  "agent_login_failed",
]);
/** What new logins and a comparison of all members say. */
const ofProof: ReadonlySet<string> = new Set([
  ...["server_id_twice", "server_uuid_twice", "settings_differ", "replica_login_failed"],
]);

/** What a member's agent knows already. */
function toldBy(
  node: NodeAnswer,
  { looked, proven }: { readonly looked: boolean; readonly proven: boolean },
): readonly Found[] {
  if (node.kind === "missing") return [];
  const said = adviceFor(node).filter(({ name }) =>
    !(looked && ofHosts.has(name)) && !(proven && ofProof.has(name))
  );
  return said.map(({ name, sentence }): Found => {
    const severity = lastChoices.has(name) ? "warning" : "error";
    return { node: node.id, severity, name, about: "", sentence, fix: null };
  });
}

function silenceOf(node: NodeAnswer): readonly Found[] {
  if (node.kind === "answered") return [];
  const { id, because } = node;
  return adviceFor(node).map(({ name, sentence: fix }) => {
    return { node: id, severity: "error", name, about: "", sentence: because, fix };
  });
}

type Named = Omit<Finding, "name"> & { readonly name: string };

/** New logins from every member at every other one, led by the first that answers. */
async function prove(
  cluster: Cluster,
  answering: readonly string[],
  { common }: OwnHost,
): Promise<{ readonly known: boolean; readonly findings: readonly Named[] }> {
  const leading = answering.includes(cluster.local) ? cluster.local : answering[0];
  if (leading === undefined || answering.length < 2) return { known: false, findings: [] };
  const answer = await ask(cluster, leading, { method: "cluster.examine", params: {}, common });
  // An older agent knows what its own rounds found.
  if (answer.kind !== "answered") return { known: false, findings: [] };
  const { unlike, unreached } = answer.result;
  const findings = [
    ...unlike.map(({ name, setting: about, sentence }): Named => ({
      // Unequal timing spoils no election.
      severity: about.startsWith("raft.") ? "warning" : "error",
      name,
      about,
      sentence,
      fix: null,
    })),
    ...unreached.map((sentence): Named => {
      return { severity: "error", name: "member_unreached", about: "", sentence, fix: null };
    }),
  ];
  const well = good("member_unreached", "every member gets in at every other one's MySQL");
  return { known: true, findings: findings.length === 0 ? [well] : findings };
}

/** Over ssh each way, where copies go so. */
async function copyWays(
  cluster: Cluster,
  members: readonly Member[],
  { common }: OwnHost,
): Promise<readonly Named[]> {
  const ways = members.flatMap(({ id: to, checkup: { destination } }) =>
    destination === null ? [] : members.filter(({ id }) => id !== to).map(({ id: from }) => {
      return { from, to, destination };
    })
  );
  const found = await Promise.all(ways.map(async ({ from, to, destination }) => {
    const params = { destination };
    const answer = await ask(cluster, from, { method: "backup.check", params, common });
    const problems = answer.kind === "answered" ? answer.result.problems : [answer.because];
    const about = `${from} ${to}`;
    if (problems.length === 0) return [good("copy_way", `${from} can send copies to ${to}`, about)];
    return problems.map((problem): Named => ({
      severity: "warning",
      name: "copy_way",
      about,
      sentence: `${from} could not send a copy to ${to}: ${problem}`,
      fix: null,
    }));
  }));
  return found.flat();
}
