/** Whether applications would still work with an upgraded member as the primary. */
import { classicHashing } from "../../mysql/objects/kinds.ts";
import { callPeer, isError, type Peers } from "../transport/rpc/calls.ts";
import { describe } from "../diagnosis/registry/finding.ts";
import { differenceGroups, findingOf } from "../diagnosis/checks/objects.ts";
import { compareObjects } from "./objects.ts";
import { oneLine } from "../diagnosis/cluster/text.ts";

/** The checks read the definitions of all columns. */
const removalsMs = 28_000;
const compareMs = 300_000;

/** A failure is returned as a removal with the name "unknown". */
export async function readRemovals(peers: Peers, primary: string) {
  const call = { method: "restart.removals", params: {}, deadlineMs: removalsMs } as const;
  const answer = await callPeer(peers, primary, call);
  if ("ok" in answer) return answer.ok;
  const cause = isError(answer.failed, "methodNotFound")
    ? "its agent is of an older release"
    : oneLine(answer.failed.message);
  const message = `Cannot check ${primary} for features that later MySQL releases lack: ${cause}`;
  return [{ name: "unknown", message }];
}

/** Why the clients of `primary` would fail on these replicas, by a comparison of the servers. */
export async function clientObstacles(
  peers: Peers,
  { primary, replicas }: { readonly primary: string; readonly replicas: readonly string[] },
): Promise<readonly string[]> {
  const reports = (await compareObjects(peers, replicas, compareMs, "quick"))
    .flatMap((report) => "ok" in report ? [{ id: report.id, ...report.ok }] : []);
  const removals = reports.every(({ sameSeries }) => sameSeries)
    ? []
    : await readRemovals(peers, primary);
  const obstacles = removals.filter(({ name }) => name === "hashing_in_tables")
    .map(({ message }) => message);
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
  return obstacles;
}
