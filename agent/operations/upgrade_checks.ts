/** Whether applications would still work with an upgraded member as the primary. */
import { classicHashing } from "../../mysql/objects/kinds.ts";
import { callPeer, type Peers } from "../transport/rpc/calls.ts";
import { describe } from "../diagnosis/registry/finding.ts";
import { differenceGroups, findingOf } from "../diagnosis/checks/objects.ts";
import { compareObjects, type MemberReports } from "./objects.ts";
import { oneLine } from "../diagnosis/cluster/text.ts";

/** The checks read the definitions of all columns. */
const removalsMs = 28_000;
const compareMs = 300_000;

/** A failure is returned as a removal with the name "unknown". */
export async function readRemovals(peers: Peers, primary: string) {
  const call = { method: "restart.removals", params: {}, deadlineMs: removalsMs } as const;
  const answer = await callPeer(peers, primary, call);
  if ("ok" in answer) return answer.ok;
  const cause = oneLine(answer.failed.message);
  const message = `Cannot check ${primary} for features that later MySQL releases lack: ${cause}`;
  return [{ name: "unknown", message }];
}

/**
 * Why the clients of `primary` would fail on these replicas, by a comparison of the servers.
 * `unchecked` has the reasons why that is unknown for one of the `upgraded` replicas.
 */
export async function clientObstacles(
  peers: Peers,
  { primary, replicas, upgraded }: {
    readonly primary: string;
    readonly replicas: readonly string[];
    /** The replicas of another MySQL series than the primary. */
    readonly upgraded: readonly string[];
  },
): Promise<{ readonly obstacles: readonly string[]; readonly unchecked: readonly string[] }> {
  const answers = await compareObjects(peers, replicas, compareMs, { start: "quick" });
  const reports = answers.flatMap((one) => "ok" in one ? [{ id: one.id, ...one.ok }] : []);
  const removals = upgraded.length === 0 ? [] : await readRemovals(peers, primary);
  const messagesOf = (wanted: string) =>
    removals.filter(({ name }) => name === wanted).map(({ message }) => message);
  const obstacles = messagesOf("hashing_in_tables");
  const unchecked = messagesOf("unknown");
  for (const answer of answers.filter(({ id }) => upgraded.includes(id))) {
    const cause = whyNotCompared(answer);
    if (cause !== null) unchecked.push(`Cannot compare ${answer.id} with the primary: ${cause}`);
  }
  for (const report of reports) {
    for (const group of differenceGroups(report)) {
      const { kind, state, keys } = group;
      const lacksHashing = kind === "component" && state === "missing" &&
        keys.some(([urn]) => urn === classicHashing);
      const isObstacle = kind === "unusable_account" && state === "extra" ||
        lacksHashing && removals.some(({ name }) => name === "hashing");
      if (isObstacle) obstacles.push(`${report.id}: ${describe(findingOf(report.id, group))}`);
    }
  }
  return { obstacles, unchecked };
}

function whyNotCompared(answer: MemberReports[number]): string | null {
  if ("failed" in answer) return oneLine(answer.failed.message);
  for (const needed of ["unusable_account", "component"]) {
    const result = answer.ok.results.find(({ kind }) => kind === needed);
    if (result === undefined) return "its agent has no result yet";
    if (result.failure !== null) return oneLine(result.failure);
  }
  return null;
}
