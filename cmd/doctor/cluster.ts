/** The cluster part of `xenon doctor`: each member's host checks, and the checks between members. */
import { callEach, type CallFailure, callPeer, isError } from "../../agent/transport/rpc/calls.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import type { Diagnostics } from "../../agent/schemas/checks.ts";
import { failedCheck, type Finding, passed } from "../../agent/diagnosis/registry/finding.ts";
import { fromReleased } from "../../agent/schemas/released_keys.ts";
import { valuesIn } from "../../procedures/calls.ts";
import { gatherAnywhere } from "../../procedures/gather.ts";
import { compareDiagnostics, isTiming, type Member } from "../../agent/diagnosis/checks/members.ts";
import { skippedGrantTables } from "../../agent/diagnosis/checks/remedies.ts";
import { assessMember, assessWithAdvice } from "../../agent/diagnosis/cluster/assessment.ts";
import {
  type ClusterView,
  failureName,
  isTooOld,
  statusesOf,
  type StatusResult,
  withLocalNode,
} from "../../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { compareObjects, findingsOfMembers } from "../../agent/operations/objects.ts";
import { haveSameVersion } from "../../agent/operations/versions.ts";
import { repositoryLines } from "../../agent/diagnosis/cluster/text.ts";
import { assessCluster } from "../../agent/diagnosis/cluster/verdict.ts";
import { MemberNames } from "../../lib/member_names.ts";
import { readDeadlineMs } from "../calls/connect.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { allowForProxy } from "./proxy.ts";
import type { NodeFinding } from "./show.ts";
import { type CheckName, withTrait } from "../../agent/diagnosis/registry/checks.ts";
import { named } from "../../agent/diagnosis/registry/problems.ts";

interface LocalHost extends CommandContext {
  /** Null if the configuration is invalid. */
  readonly diagnostics: Promise<Diagnostics | null>;
}

export interface ClusterFindings {
  readonly findings: readonly NodeFinding[];
  /** One finding for each member without a status, after the outage that they cause. */
  readonly unreachable: readonly NodeFinding[];
  /** The cluster has a primary, so it can restart its members. */
  readonly isManaged: boolean;
  readonly names: MemberNames;
}

export const noCluster: ClusterFindings = {
  findings: [],
  unreachable: [],
  isManaged: false,
  names: new MemberNames(),
};

/** Advice that leaves the exit code alone: it is about the layout, or follows from unreachable members. */
const isNote = named(
  "voters_few",
  "minimums_differ",
  "zone_loses_writes",
  "switchover_refused",
  "replica_lagging",
  "cluster_lost",
  "servers_gone",
  "redundancy_reduced",
  "writes_elsewhere",
  "unlogged_elsewhere",
  "quorum_silent",
  "writes_wait",
  "election_pending",
  "forced_failover",
);
const coveredByObjects: readonly CheckName[] = ["objects_differ", "objects_not_compared"];

/** Health warnings that the preflight reports with more detail. */
const coveredByPreflight: readonly CheckName[] = [
  "server_id_twice",
  "server_uuid_twice",
  "settings_differ",
  "replica_login_failed",
];

/** @throws {CommandError} if no agent responds and no member list is stored. */
export async function checkCluster(cluster: Cluster, local: LocalHost): Promise<ClusterFindings> {
  const gathered = await gatherAnywhere(cluster, readDeadlineMs(local));
  const { view, nodes } = gathered;
  if (view?.cluster === null) return noCluster;
  // Several logins in a row may each wait ten seconds for DNS.
  const deadlineMs = local.timeoutMs ?? 40_000;
  const answering = nodes.filter((node) => "ok" in node).map(({ id }) => id);
  // Agents of different versions refuse the calls for the checks between members.
  const isMixed = hasMixedVersions(nodes, local.env.version);
  const between = <T>(check: () => Promise<readonly T[]>) => isMixed ? [] : check();
  const [{ remote, members }, preflight, caKey, objects, newestBackup, backups] = await Promise.all(
    [
      checkHosts(cluster, answering, { ...local, deadlineMs }),
      between(() => runPreflight(cluster, nodes, deadlineMs)),
      between(() => checkCaKey(cluster, answering, deadlineMs)),
      between(() => compareObjects(cluster, answering, deadlineMs)),
      between(() => checkNewestBackup(cluster, view, deadlineMs)),
      view?.cluster ? checkBackups(cluster, statusesOf(nodes), deadlineMs) : [],
    ],
  );
  const ssh = await between(() => checkSsh(cluster, members, deadlineMs));
  const covered = (id: string): readonly string[] => [
    ...(members.find((member) => member.id === id)?.diagnostics.findings ?? [])
      .filter(({ severity }) => severity !== "good")
      .map(({ name, severity, about }) =>
        named("setting")({ name }) && severity === "error" || about === skippedGrantTables.about
          ? "server_unfit"
          : name
      ),
    ...preflight.length > 0 ? coveredByPreflight : [],
    "setting_differs",
    ...objects.some((report) => report.id === id && "ok" in report) ? coveredByObjects : [],
  ];
  const statusOf = (id: string) => statusesOf(nodes).find((status) => status.id === id);
  return {
    findings: [
      ...assessed(withLocalNode(gathered)).filter(({ node, name }) =>
        !covered(node).includes(name)
      ),
      ...remote.flatMap(({ id, findings }) => on(id, allowForProxy(findings, statusOf(id)))),
      ...on("", [...compareDiagnostics(members), ...preflight, ...ssh, ...caKey, ...newestBackup]),
      ...findingsOfMembers(objects),
      ...on("", checkVersions(nodes, local.env.version)),
      ...on("", backups),
      ...on("", repositoryLines(view).map((message) => ({ name: "repository_state", message }))),
    ],
    unreachable: unreachableIn(gathered),
    isManaged: view?.role === "LEADER",
    names: memberNamesOf(gathered),
  };
}

/** `remote` has the findings of the other members, and `members` also this host's facts. */
async function checkHosts(
  cluster: Cluster,
  ids: readonly string[],
  { env, deadlineMs, ...local }: LocalHost & { readonly deadlineMs: number },
) {
  const remote = await Promise.all(
    ids.filter((id) => id !== cluster.local).map(async (id) => {
      const sentAt = env.date();
      const answer = await callPeer(cluster, id, {
        method: "node.checkup",
        params: { thorough: true },
        deadlineMs,
      });
      if ("ok" in answer) {
        const { ok: diagnostics } = answer;
        // The member read its clock at some time during the call.
        const readAt = Math.min(Math.max(diagnostics.date, sentAt), env.date());
        const member = { id, diagnostics, aheadMs: diagnostics.date - readAt };
        return { id, member, findings: diagnostics.findings.map(fromReleased) };
      }
      return { id, member: [], findings: uncheckedHost(answer.failed) };
    }),
  );
  const diagnostics = await local.diagnostics;
  const members: readonly Member[] = [
    ...diagnostics === null ? [] : [{ id: cluster.local, diagnostics, aheadMs: 0 }],
    ...remote.flatMap(({ member }) => member),
  ];
  return { remote, members };
}

/** Includes the version of this program, whose calls are refused in the same way. */
export function hasMixedVersions(nodes: readonly StatusResult[], own: string): boolean {
  return nodes.some(isTooOld) ||
    !haveSameVersion([{ id: "", agentVersion: own }, ...statusesOf(nodes)]);
}

function uncheckedHost(failure: CallFailure): readonly Finding<string>[] {
  // The mixed versions have one finding for all members.
  if (isError(failure, "version")) return [];
  const how = failureName(failure);
  return [{
    name: how === "refused" ? "agent_refuses" : `agent_${how}`,
    severity: "note",
    message: `its agent did not check its host: ${failure.message}`,
    fix: "run xenon doctor there",
  }];
}

function on(node: string, findings: Iterable<Finding<string>>) {
  return [...findings].map((finding) => ({ ...finding, node }));
}

function unreachableIn(gathered: ClusterView): readonly NodeFinding[] {
  const findings = gathered.nodes.flatMap((node) =>
    "ok" in node ? [] : assessMember(gathered, node).advice.map(({ name, message: fix }) => {
      return { node: node.id, name, message: node.failed.message, ...!isTooOld(node) && { fix } };
    })
  );
  return findings.length === 0
    ? []
    : [...outageOf(gathered).filter(({ name }) => name !== "leader_missing"), ...findings];
}

function outageOf(gathered: ClusterView): readonly NodeFinding[] {
  const { name, message } = assessCluster(gathered);
  // A member that is too old has its own finding.
  return ["writes_open", "read_only", "member_too_old"].includes(name)
    ? []
    : [{ node: "", name, message }];
}

/** The advice for the members that responded, and for one that has the only copy of some writes. */
function assessed(gathered: ClusterView): readonly NodeFinding[] {
  const reachable = statusesOf(gathered.nodes).map(({ id }) => id);
  const complete = reachable.length === gathered.nodes.length;
  return [
    ...outageOf(gathered).filter(({ name }) => complete || name === "leader_missing"),
    ...assessWithAdvice(gathered).advice.filter((one) =>
      reachable.includes(one.node) || named("writes_elsewhere", "unlogged_elsewhere")(one)
    )
      .map(({ node, name, message }): NodeFinding => {
        if (name === "transactions_uncertain") return { node, name, message, severity: "warning" };
        return { node, name, message, ...isNote({ name }) && { severity: "note" } };
      }),
  ];
}

/** Leaves one finding for a server that is down. Its agent knows more than a failed login shows. */
export function mergeServerFindings(findings: readonly NodeFinding[]): readonly NodeFinding[] {
  const isDown = named("server_unavailable", "server_stopped");
  const isSilent = named("server_silent");
  return findings.flatMap((finding) => {
    const ofNode = findings.filter(({ node }) => node === finding.node);
    if (isDown(finding) && ofNode.some(isSilent)) return [];
    if (!isSilent(finding)) return finding;
    return ofNode.some(withTrait("preventsStart"))
      ? []
      : { ...finding, fix: ofNode.find(isDown)?.message ?? finding.fix ?? null };
  });
}

function checkVersions(nodes: readonly StatusResult[], own: string): readonly Finding[] {
  const others = statusesOf(nodes).filter(({ agentVersion }) => agentVersion !== own)
    .map(({ id, agentVersion }) => `${id} runs ${agentVersion}`);
  if (others.length === 0) return [];
  const skipped = hasMixedVersions(nodes, own)
    ? "; most checks between the members were skipped"
    : "";
  const message = `this is xenon ${own}, but ${others.join(", ")}${skipped}`;
  return [failedCheck("agent_versions_differ", message)];
}

/** Empty if it could not run. */
async function runPreflight(
  cluster: Cluster,
  nodes: readonly StatusResult[],
  deadlineMs: number,
): Promise<readonly Finding<string>[]> {
  const answering = statusesOf(nodes).map(({ id }) => id);
  const down = statusesOf(nodes).filter(({ role, mysql }) =>
    role !== "WITNESS" && mysql.state !== "ALIVE"
  );
  const id = answering.includes(cluster.local) ? cluster.local : answering[0];
  if (id === undefined || answering.length < 2) return [];
  const answer = await callPeer(cluster, id, {
    method: "cluster.examine",
    params: {},
    deadlineMs,
  });
  if ("failed" in answer) return [];
  const name: CheckName = "member_unreached";
  // A server that is down has its own finding.
  const known = answer.ok.failedCalls?.filter(({ node }) => down.some(({ id }) => id === node));
  const unreached = new Set(answer.ok.unreached).difference(
    new Set(known?.map(({ message }) => message)),
  );
  const findings = [
    ...answer.ok.unlike.map(({ setting: about, ...conflict }): Finding<string> => {
      return {
        ...fromReleased(conflict),
        about,
        severity: isTiming({ about }) ? "warning" : "error",
      };
    }),
    ...[...unreached].map((message) => ({ name, message })),
  ];
  const reached = passed("every member can log in to the MySQL of every other");
  return findings.length + down.length > 0 ? findings : [{ name, ...reached }];
}

/** A key that no member has is kept elsewhere on purpose, or belongs to the operator's own CA. */
async function checkCaKey(
  cluster: Cluster,
  ids: readonly string[],
  deadlineMs: number,
): Promise<readonly Finding[]> {
  const members = valuesIn(
    await callEach(cluster, ids, { method: "join.status", params: {}, deadlineMs }),
  );
  const [holder, second] = members.filter(({ hasCaKey }) => hasCaKey);
  if (holder === undefined || second !== undefined || members.length < 2) return [];
  const message =
    `only ${holder.id} has the CA key, so no certificate could be renewed after its loss`;
  return [{ name: "ca_key_single", message, fix: `run xenon tls share on ${holder.id}` }];
}

/** Tests ssh from every member to every member that receives XtraBackup streams. */
async function checkSsh(
  cluster: Cluster,
  members: readonly Member[],
  deadlineMs: number,
): Promise<readonly Finding[]> {
  const keptBy = new Map<string, readonly string[]>();
  const checks = members.flatMap(({ id: to, diagnostics: { destination } }) =>
    members.map(async ({ id: from }) => {
      if (destination === null || from === to) return [];
      const call = { method: "backup.check", params: { destination }, deadlineMs } as const;
      const answer = await callPeer(cluster, from, call);
      const kept = "ok" in answer ? answer.ok.keptData ?? [] : [];
      if (kept.length > 0) keptBy.set(from, kept);
      const problems = "ok" in answer
        ? answer.ok.problems.filter((problem) => !kept.includes(problem))
        : [answer.failed.message];
      const results = problems.length === 0
        ? [passed(`${from} can send data to ${to} over ssh`)]
        : problems.map((problem) => ({
          message: `${from} cannot send data to ${to}: ${problem}`,
        }));
      return results.map((result): Finding => ({
        ...result,
        name: "copy_way",
        about: `${from} ${to}`,
      }));
    })
  );
  const ofPairs = (await Promise.all(checks)).flat();
  return [...ofPairs, ...checkKeptData(members, keptBy)];
}

/** Old data on a donor prevents only XtraBackup copies, to any recipient. */
function checkKeptData(
  members: readonly Member[],
  keptBy: ReadonlyMap<string, readonly string[]>,
): readonly Finding[] {
  const needsXtrabackup = members.some(({ diagnostics: { destination, canClone } }) =>
    destination !== null && !canClone
  );
  const impact = needsXtrabackup
    ? "cannot send data with XtraBackup"
    : "can send data only by clone";
  return members.flatMap(({ id }) =>
    (keptBy.get(id) ?? []).map((problem): Finding => ({
      name: "copy_way",
      about: id,
      severity: needsXtrabackup ? "warning" : "note",
      message: `${id} ${impact}: ${problem}`,
    }))
  );
}

/** The status can be minutes old, so the primary lists the backup's objects now. */
async function checkNewestBackup(
  cluster: Cluster,
  view: NodeStatus | null,
  deadlineMs: number,
): Promise<readonly Finding[]> {
  const name = "repository_damaged";
  if (view?.role !== "LEADER" || !view.repository?.lastBackupAt) return [];
  if (view.warnings.some(named(name))) return [];
  const call = { method: "backup.status", params: { checkNewest: true }, deadlineMs } as const;
  const answer = await callPeer(cluster, view.id, call);
  if ("failed" in answer) {
    const message = `the objects of the newest backup were not checked: ${answer.failed.message}`;
    return [{ name, severity: "note", message, fix: "xenon restore --latest --dry-run" }];
  }
  const { missingObject } = answer.ok;
  if (!missingObject) return [{ name, ...passed("the newest backup has all its objects") }];
  const message =
    `the newest backup cannot be restored, because ${missingObject} is missing or damaged`;
  return [{ name, message, fix: "take a new backup: xenon backup now" }];
}

/** Asks each member, without a change, whether `backup setup` could edit its configuration. */
async function checkBackups(
  cluster: Cluster,
  members: readonly NodeStatus[],
  deadlineMs: number,
): Promise<readonly Finding[]> {
  if (members.some(({ repository }) => repository)) return [];
  const ids = members.filter(({ role }) => role !== "WITNESS").map(({ id }) => id);
  const params = { settings: { "repository.url": "/backup/xenon" }, files: {}, write: false };
  const answers = await callEach(cluster, ids, { method: "node.configure", params, deadlineMs });
  const refusals = answers.flatMap((answer) =>
    "failed" in answer && isError(answer.failed, "refused")
      ? [{ id: answer.id, reason: answer.failed.message }]
      : []
  );
  const obstacles = [...Map.groupBy(refusals, ({ reason }) => reason)]
    .map(([reason, alike]) => `on ${alike.map(({ id }) => id).join(", ")}, ${reason}`);
  const finding = failedCheck("repository_missing", "xenon takes no backups of this cluster");
  return [{ ...finding, fix: [...obstacles, finding.fix].join("; then ") }];
}
