/** The handlers of the API's GET routes. */
import { formatLine, parse, subtract } from "../../../../mysql/gtid.ts";
import type { Cluster } from "../../../transport/rpc/agents.ts";
import { askAudit, askHistory } from "../../../operations/history.ts";
import { explainCluster, explainNode } from "../../../diagnosis/cluster/explain.ts";
import { statusesOf } from "../../../diagnosis/cluster/gather.ts";
import { type Change, lastChange } from "../../../diagnosis/cluster/changes.ts";
import { HttpError } from "../../../transport/http/route.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { type ApiContext, type Handlers, requireMember, resultOf } from "./context.ts";
import { memberDocument } from "./document.ts";
import type { RouteParams } from "../../../api/routes.ts";
import type { History, NodeDetails } from "../../../api/schemas.ts";
import {
  callEach,
  callPeer,
  type CallResult,
  isError,
  type NodeResult,
} from "../../../transport/rpc/calls.ts";
import { callOrNull, statusOrNull } from "../../peer_calls.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";

const deadlineMs = 3_000;
const allTime = { since: "0000-01-01T00:00:00.000Z", until: "9999-12-31T00:00:00.000Z" };

export const reads = {
  whoami: ({ principal: { name, role }, cluster }) => ({ name, role, node: cluster.local }),

  cluster: async ({ feed }) => (await feed.current()).document,

  async why({ feed, cluster }, { node }) {
    const { gathered, document } = await feed.current();
    const { verdict, sections } = node === undefined
      ? explainCluster(
        gathered,
        lastChange((await askHistory(cluster, gathered, deadlineMs)).changes),
      )
      : explainNode(gathered, requireMember(gathered, node));
    return {
      verdict: { name: verdict.name, message: verdict.message },
      warnings: document.warnings.filter((warning) => (node ?? warning.node) === warning.node),
      sections: sections.filter(({ lines }) => lines.length > 0).map(({ title, lines }) => ({
        title,
        lines: lines.map(({ node, message }) => ({ node, message })),
      })),
    };
  },

  async history({ feed, cluster }) {
    const { gathered } = await feed.current();
    const { changes, unreachable } = await askHistory(cluster, gathered, deadlineMs);
    return {
      changes: changes.map(changeOf),
      unreachable: [...failedIds(gathered.nodes), ...unreachable],
    };
  },

  async samples({ feed, cluster }) {
    const { gathered } = await feed.current();
    const call = { method: "node.samples", params: {}, deadlineMs } as const;
    const replies = await Promise.all(
      statusesOf(gathered.nodes).map(async ({ id: node }) => {
        const result = await callOrNull(cluster, node, call);
        return result === null ? [] : [{ node, ...result }];
      }),
    );
    const nodes = replies.flat();
    const ids = gathered.nodes.map(({ id }) => id);
    return { nodes, unreachable: ids.filter((id) => !nodes.some(({ node }) => node === id)) };
  },

  node: nodeDetails,

  async jobs({ feed, cluster }) {
    const { gathered } = await feed.current();
    const call = { method: "jobs.list", params: {}, deadlineMs } as const;
    const replies = await callEach(cluster, statusesOf(gathered.nodes).map(({ id }) => id), call);
    return {
      jobs: replies.flatMap((reply) =>
        "ok" in reply ? reply.ok.jobs.map((job) => ({ node: reply.id, ...encodeKeys(job) })) : []
      ),
      unreachable: failedIds([...gathered.nodes, ...replies]),
    };
  },

  async job({ feed, cluster }, { node, ...params }) {
    requireMember((await feed.current()).gathered, node);
    const answer = await callPeer(cluster, node, { method: "jobs.read", params, deadlineMs });
    if ("failed" in answer && isError(answer.failed, "refused")) {
      throw new HttpError(404, answer.failed.message);
    }
    const { job, from, lines } = resultOf(node, answer);
    return { job: { node, ...encodeKeys(job) }, from, lines };
  },

  async backups({ feed, cluster }) {
    // The other members have only a copy of the leader's view.
    const node = (await feed.current()).document.primary ?? cluster.local;
    const answer = await callPeer(cluster, node, {
      method: "backup.status",
      params: {},
      deadlineMs,
    });
    return { repository: resultOf(node, answer).repository };
  },

  async audit({ feed, cluster }, { since, ...query }) {
    const sinceMs = Date.parse(since ?? "1970-01-01");
    if (Number.isNaN(sinceMs)) {
      throw new HttpError(400, '"since" must be a time such as 2026-07-31T15:58:00Z');
    }
    const params = { ...query, since: new Date(sinceMs).toISOString(), deadlineMs };
    const { nodes } = (await feed.current()).gathered;
    const { entries, failures } = await askAudit(cluster, nodes, params);
    return { entries, unreachable: failures.map(({ id }) => id) };
  },
} satisfies Partial<Handlers>;

function failedIds(nodes: readonly NodeResult<unknown>[]): readonly string[] {
  return nodes.filter((node) => "failed" in node).map(({ id }) => id);
}

function changeOf(change: Change): History["changes"][number] {
  const { term, at, cause, ended } = change;
  return {
    term,
    at,
    primary: change.leader,
    previous: change.before,
    cause: { name: cause.name, message: cause.message },
    becameWritable: change.opened,
    writeDowntime: change.downtime,
    votes: change.votes.map(({ node, granted, held }) => ({ node, granted, gtids: held })),
    steps: change.steps.map(({ name, message, ms }) => ({ name, message, ms })),
    rewound: change.givenUp,
    ended: ended && { at: ended.at, name: ended.name, message: ended.message },
  };
}

async function nodeDetails(
  { feed, cluster }: ApiContext,
  { node: id, logLines }: RouteParams<"node">,
): Promise<NodeDetails> {
  const { gathered, document: { primary } } = await feed.current();
  const node = requireMember(gathered, id);
  const none = {
    ...memberDocument(node),
    primary,
    gtids: null,
    errant: null,
    settings: [],
    settingsCompared: false,
    log: [],
    errors: [],
  };
  if ("failed" in node) return none;
  const call = { params: {}, deadlineMs };
  const hasServer = node.ok.role !== "WITNESS" && node.ok.mysql.state === "ALIVE";
  const [gtids, errant, settings, primarySettings, log] = await Promise.all([
    hasServer ? compareGtids(cluster, node.ok, primary) : null,
    hasServer ? callPeer(cluster, id, { ...call, method: "errant.report" }) : null,
    askSettings(cluster, id, hasServer),
    primary === null ? null : askSettings(cluster, primary, true),
    callPeer(cluster, id, { method: "node.log", params: allTime, deadlineMs }),
  ]);
  const parts = {
    errant,
    log,
    settings: settings.agent,
    variables: settings.mysqld,
    "settings of the primary": primarySettings?.agent ?? null,
    "variables of the primary": primarySettings?.mysqld ?? null,
  };
  const report = valueOf(errant);
  const lines = valueOf(log)?.lines ?? [];
  return {
    ...none,
    gtids,
    errant: report && {
      gtids: report.errant,
      unverified: report.unverified,
      diverged: report.diverged,
      classes: report.classes,
      tables: report.tables,
    },
    settings: compareSettings(settings.values, primarySettings?.values ?? new Map()),
    settingsCompared: [
      settings.agent,
      ...node.ok.role === "WITNESS" ? [] : [settings.mysqld],
      primarySettings?.agent,
      primarySettings?.mysqld,
    ].every((answer) => answer && "ok" in answer),
    log: lines.slice(Math.max(0, lines.length - logLines)).map(({ line }) => line),
    errors: errorsIn(parts),
  };
}

/** The parts that are refused between different versions share one line. */
function errorsIn(parts: Readonly<Record<string, CallResult<unknown> | null>>): readonly string[] {
  const failures = Object.entries(parts).flatMap(([part, answer]) =>
    answer === null || "ok" in answer ? [] : [{ part, failed: answer.failed }]
  );
  const groups = Map.groupBy(
    failures,
    ({ part, failed }) => isError(failed, "version") ? "" : part,
  );
  return [...groups.values()].map((group) =>
    `${group.map(({ part }) => part).join(", ")}: ${group[0]!.failed.message}`
  );
}

function valueOf<T>(answer: CallResult<T> | null): T | null {
  return answer !== null && "ok" in answer ? answer.ok : null;
}

async function compareGtids(
  cluster: Cluster,
  { id, mysql: { executed, received: retrieved }, errant }: NodeStatus,
  primary: string | null,
): Promise<NodeDetails["gtids"]> {
  if (id === primary) return { executed, retrieved, missing: "", extra: "" };
  const status = primary === null ? null : await statusOrNull(cluster, primary, deadlineMs);
  if (status?.mysql.state !== "ALIVE") return { executed, retrieved, missing: null, extra: null };
  const own = parse(executed);
  const theirs = parse(status.mysql.executed);
  // The two sets are from different polls, so a replica can seem ahead by what it has just retrieved.
  const replicated = subtract(parse(retrieved), parse(errant));
  const extra = formatLine(subtract(subtract(own, theirs), replicated));
  return { executed, retrieved, missing: formatLine(subtract(theirs, own)), extra };
}

/** Settings that name the host itself are expected to differ. */
const ownSettings = new Set(["server.endpoint", "backup.ssh-host", "rpc.bind"]);

type Settings = ReadonlyMap<string, NodeDetails["settings"][number]["value"]>;

async function askSettings(cluster: Cluster, id: string, hasServer: boolean) {
  const call = { params: {}, deadlineMs };
  const [agent, mysqld] = await Promise.all([
    callPeer(cluster, id, { ...call, method: "node.settings" }),
    hasServer ? callPeer(cluster, id, { ...call, method: "node.variables" }) : null,
  ]);
  const values: Settings = new Map([
    ...(valueOf(agent)?.settings ?? []).map(({ section, key, value }) =>
      [`${section}.${key}`, value] as const
    ),
    ...Object.entries(valueOf(mysqld) ?? {}).map(([name, value]) =>
      [`mysqld.${name}`, value] as const
    ),
  ]);
  return { agent, mysqld, values };
}

function compareSettings(own: Settings, primary: Settings): NodeDetails["settings"] {
  return [...own].map(([key, value]) => {
    const differs = primary.has(key) && primary.get(key) !== value && !ownSettings.has(key);
    return { key, value, primaryValue: primary.get(key) ?? null, differs };
  });
}
