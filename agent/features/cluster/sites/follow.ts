/**
 * The job of `xenon cluster follow`, on the primary: checks the source, clones it if necessary, rebuilds
 * the replicas that lack the cloned or loaded data, and starts replication.
 */
import type { JobTask } from "../../../../backup/job/ports.ts";
import { checkRebuild } from "../../../../backup/rebuild/checks.ts";
import { rebuildServer } from "../../../../backup/rebuild/rebuild.ts";
import { pollUntil, waitUnless } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import {
  contains,
  formatLine,
  type GtidSet,
  intersect,
  parse,
  subtract,
  union,
} from "../../../../mysql/gtid.ts";
import { callEach } from "../../../transport/rpc/calls.ts";
import { encodeSubmitParams } from "../../../schemas/jobs.ts";
import type { SourceRequest } from "../../../schemas/sites.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { createCluster } from "../../../transport/rpc/agents.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import { endPause, startPause } from "../../../operations/pause.ts";
import { createCopyCalls } from "../../data/copies/copy_calls.ts";
import { isPrimary, primaryState, type SiteContext } from "./context.ts";
import { findExtra } from "./extra.ts";
import { planFollow, readSummary, type ServerSummary } from "./follow_plan.ts";
import { missingTables } from "./missing_tables.ts";
import { seedOptions, seedRequest } from "./seed.ts";
import { decodeSiteAccess, sitePeers } from "./site_peers.ts";
import {
  call,
  findLeader,
  identifyAgent,
  readMemberStatuses,
  readMs,
  sourceServer,
} from "./source.ts";
import { siteTransport } from "./upstream_tls.ts";
import { dumpProblems, refuseErase, refuseLoop } from "./refusals.ts";
import { findReused } from "./reused_gtids.ts";
import { onlyCopy } from "./divergence.ts";
import { missingObjects } from "./missing_objects.ts";
import { dataNotes, isDump, notesForSource, ownOrigins } from "./own_data.ts";
import { filterProblems } from "./source_writers.ts";
import { readJobToEnd, requireDone } from "../../../operations/job_pages.ts";
import { pauseMsMax } from "../../../schemas/cluster.ts";
import { DatabaseError } from "../../../../mysql/client/client_error.ts";
import { programName } from "../../../../mysql/client/sessions.ts";
import { anyMemberAccountPattern } from "../../../../mysql/accounts/replication_account.ts";
import { quoteString } from "../../../../mysql/sql/quote.ts";
import type { Query } from "../../../../mysql/sql/rows.ts";

/**
 * The checkpoints once the primary has the data, by a copy or without one. Before, it is null or that
 * of the rebuild.
 */
const copied = "copied";
const kept = "kept";
const reason = "cluster follow is copying the data";
/**
 * Identifies the pause of this job, also after a restart or an upgrade of the agent. It is stored as
 * the pause's reason, the only field for it that every release keeps, so it must not change.
 */
const pauseMarker = "cluster follow is copying the data";
const ownMax = 200;
const pollMs = 250;
const agentRestartMs = 30_000;
const retryMs = 5_000;

export class FollowJob {
  readonly #context: SiteContext;
  readonly #task: JobTask;
  /** With the certificate of the source, once that is known. */
  #request: SourceRequest;
  /** As the user has given them. */
  readonly #transport: SourceRequest["transport"];
  /** The second check no longer sees the channel. */
  #differs: string | null = null;
  #reused: string | null = null;

  constructor(context: SiteContext, task: JobTask, request: SourceRequest) {
    this.#context = context;
    this.#task = task;
    this.#request = request;
    this.#transport = request.transport;
  }

  async run(): Promise<string> {
    const task = this.#task;
    const checked = task.checkpoint === null ? await this.#check(task.report) : null;
    if (checked?.clones === false) {
      const { query } = sourceServer(checked.mysql, this.#request);
      const missing = await missingTables(this.#context.query, query, { readRows: () => true })
        .catch(
          messageOf,
        );
      if (missing !== null) task.report(`warning: the copy may be incomplete: ${missing}`);
      const { problems, warnings } = await missingObjects(
        this.#context.query,
        query,
        checked.leader ? null : this.#request.user,
      );
      for (const problem of problems) task.report(`warning: ${problem}`);
      for (const warning of warnings) task.report(warning);
    }
    if (checked?.leader === null) {
      const filters = await filterProblems(
        checked.mysql,
        sourceServer(checked.mysql, this.#request).query,
      );
      for (const problem of filters) task.report(`warning: ${problem}`);
    }
    const { diverged } = this.#context.store.current.durable.membership?.access ?? {};
    const job = this.#request.dryRun ? "N" : task.number;
    const warning = diverged || this.#reused
      ? `warning: this cluster's old data ${onlyCopy}. The saved transactions omit those with reused GTIDs; ` +
        `they stay only in .xenon-old-${job} in the data directory of ${this.#context.self}`
      : null;
    if (warning !== null) task.report(warning);
    if (this.#request.dryRun) return "Dry run: nothing was changed";
    try {
      let seeded = task.checkpoint !== kept;
      if (checked !== null) seeded = await this.#begin(checked.clones);
      else if (seeded && task.checkpoint !== copied) await this.#clone(this.#request.address);
      await task.save({ step: "replicas", checkpoint: seeded ? copied : kept });
      await this.#retry(() => this.#rebuildReplicas());
      await this.#retry(() => this.#follow(seeded));
    } catch (error) {
      const { upstream, replacedBy } = this.#context.node()?.state.durable.membership?.access ?? {};
      const undo = upstream || replacedBy ? "" : ', or run "xenon cluster read-write"';
      throw new Error(
        `${messageOf(error)}. The cluster stays read-only: repeat the command${undo}`,
      );
    } finally {
      if (!task.agentIsStopping()) {
        await this.#setPaused(false).catch((error) => task.report(messageOf(error)));
      }
    }
    if (warning !== null) task.report(warning);
    if (this.#request.erase) {
      return `The cluster is empty and writable: load the dump on ${this.#context.self}, then follow without --erase`;
    }
    return await this.#waitForChannel();
  }

  /** `leader` is null for a plain server. */
  async #findSource() {
    const { site, address, transport } = this.#request;
    if (site === undefined) {
      if (transport.pinned === "") await this.#pinFirstContact();
      return { mysql: address, leader: null };
    }
    using peers = sitePeers(this.#context, site);
    const leader = await findLeader(peers, [
      await identifyAgent(address, decodeSiteAccess(this.#context, site)),
    ]);
    const { endpoint: mysql } = leader.mysql;
    const asked = { transport: this.#transport, addresses: [leader.id] };
    this.#request = { ...this.#request, transport: await siteTransport(peers, asked, mysql) };
    return { mysql, leader };
  }

  async #pinFirstContact(): Promise<void> {
    const request = this.#request;
    await using connection = await sourceServer(request.address, request).connect();
    this.#request = { ...request, transport: { ...request.transport, pinned: connection.chain() } };
  }

  /** Throws all problems at once. */
  async #check(report: (line: string) => void) {
    const context = this.#context;
    const { cluster, members: ids, record } = primaryState(context);
    if (this.#request.erase) refuseErase(record);
    const { mysql, leader } = await this.#findSource();
    const request = this.#request;
    if (leader !== null) refuseLoop({ cluster, record }, leader, request.address);
    using peers = leader && sitePeers(this.#context, request.site);
    const members = await readMemberStatuses(context.peers, ids);
    const sourceMembers = leader && peers && await readMemberStatuses(peers, leader.members);
    const local = await readSummary(context.query);
    const source = await readSummary(sourceServer(mysql, request).query);
    if (leader === null && !request.erase) {
      await refuseManagedSource(sourceServer(mysql, request).query, mysql);
    }
    const role = leader ? `, the primary of cluster ${leader.cluster}` : "";
    report(`Source: MySQL ${source.version.text} at ${mysql}${role}`);
    const { extra, accounts } = await findExtra(context, local, {
      ...source,
      cluster: leader?.cluster ?? undefined,
      address: mysql,
    });
    const differs = this.#differs ??= await this.#difference(mysql, local, source);
    const plan = planFollow({ ...request, local, source, members, sourceMembers, extra, differs });
    for (const warning of plan.warnings) report(`warning: ${warning}`);
    if (accounts.length > 0) {
      report(
        `warning: the source lacks this cluster's changes to the accounts ${accounts.join(", ")}`,
      );
    }
    const problems = plan.clones && plan.problems.length === 0
      ? await this.#cloneProblems(mysql)
      : plan.problems;
    if (problems.length > 0) throw new Error(`Cannot follow the source. ${problems.join(". ")}`);
    report(`Plan: ${this.#steps(plan.clones, members, local).join("; ")}`);
    return {
      clones: plan.clones,
      mysql,
      leader,
      start: plan.clones ? source.executed : local.executed,
    };
  }

  #steps(
    clones: boolean,
    members: readonly NodeStatus[],
    { purged }: ServerSummary,
  ): readonly string[] {
    const { self } = this.#context;
    const { erase } = this.#request;
    const stale = members.filter(({ id, role, mysql }) =>
      id !== self && role !== "WITNESS" && (clones || lacks(mysql, purged))
    );
    const replacement = erase ? "an empty data directory" : "a clone";
    return [
      "make this cluster read-only",
      ...clones ? [`replace the data and accounts of ${self} with ${replacement}`] : [],
      ...stale.map(({ id }) => `rebuild ${id}`),
      erase ? "accept writes" : "replicate from the source",
    ];
  }

  /** Differing rows do not prevent following, because an operator may repair them. */
  async #difference(
    mysql: string,
    local: ServerSummary,
    source: ServerSummary,
  ): Promise<string | null> {
    const { diverged, verified } = primaryState(this.#context).record ?? {};
    if (diverged !== undefined) return diverged;
    const shared = subtract(
      intersect(local.executed, source.executed),
      union(local.purged, source.purged),
    );
    const origin = source.variables.server_uuid ?? "";
    this.#reused = await findReused(
      this.#context,
      sourceServer(mysql, this.#request),
      shared,
      origin,
    );
    if (this.#reused !== null || !this.#request.replace) return this.#reused;
    return verified?.result === "different" ? "rows differ" : await this.#damage(mysql);
  }

  /** What a running standby reveals about its data. */
  async #damage(mysql: string): Promise<string | null> {
    const { query } = this.#context;
    if (primaryState(this.#context).record?.upstream === undefined) return null;
    const failed = await query(
      "SELECT 1 FROM performance_schema.replication_applier_status_by_worker WHERE LAST_ERROR_NUMBER IN (1032, 1062, 1146)",
    );
    if (failed.length > 0) return "the applier has found a missing or duplicate row";
    return await missingTables(query, sourceServer(mysql, this.#request).query, {
      readRows: () => true,
    });
  }

  async #cloneProblems(donor: string): Promise<readonly string[]> {
    const { number: job, signal } = this.#task;
    const control = { signal, report: () => {}, progress: () => {} };
    const options = seedOptions(this.#context, this.#request, donor);
    const result = await checkRebuild({ ...options, request: seedRequest(donor), job, control });
    return result.kind === "problems" ? result.problems : [];
  }

  /** Returns whether the data was replaced. */
  async #begin(clonePlanned: boolean): Promise<boolean> {
    const { access, cluster, record, version } = primaryState(this.#context);
    // If the copy fails, the other cluster still has the writes.
    const replacedBy = record?.replacedBy ?? record?.upstream?.cluster;
    // This also ends an earlier channel, which must not run on the clone.
    if (clonePlanned || !record?.readOnly) {
      await access.set({
        readOnly: true,
        reason,
        ...dataNotes(record),
        ...replacedBy && { replacedBy },
      }, version);
    }
    // Clients may have written since the first check.
    const { clones, mysql, leader, start } = await this.#check(() => {});
    if (clones && !clonePlanned) throw new Error("The data no longer matches the source");
    if (leader !== null) {
      using peers = sitePeers(this.#context, this.#request.site);
      // From now on, every member there keeps the binary logs that this cluster will need.
      const params = { cluster, executed: formatLine(start) };
      await callEach(peers, leader.members, {
        method: "standby.position",
        params,
        deadlineMs: readMs,
      });
      if (clones) await createCopyCalls(peers, this.#context.clock).offer(leader.id, this.#task);
    }
    if (!clones) return false;
    await this.#setPaused(true);
    await this.#clone(mysql);
    return true;
  }

  /** After a restart of the agent, this finishes or rolls back the rebuild without the donor. */
  async #clone(donor: string): Promise<void> {
    await rebuildServer(
      seedOptions(this.#context, this.#request, donor),
      this.#task,
      seedRequest(donor),
    );
  }

  /** No replica may be elected while only the primary has the data. An operator's pause is not ended. */
  async #setPaused(paused: boolean): Promise<void> {
    const { peers, self, date, node } = this.#context;
    const { paused: isPaused, durable } = node()?.state ?? {};
    if (!paused && !(isPaused && durable?.pause?.reason === pauseMarker)) return;
    const cluster = createCluster(peers, self);
    const pause = { forMs: pauseMsMax, reason: pauseMarker, date: date(), deadlineMs: readMs };
    await (paused ? startPause : endPause)(cluster, await gatherCluster(cluster, readMs), pause);
  }

  async #rebuildReplicas(): Promise<void> {
    const { peers, self, query, node } = this.#context;
    await this.#waitFor(() => node()?.status().leader !== "");
    const { purged } = await readSummary(query);
    for (const id of node()?.status().members ?? []) {
      const { role, mysql } = await call(peers, id, { method: "node.status", params: {} });
      if (id === self || role === "WITNESS") continue;
      if (mysql.state !== "ALIVE") throw new Error(`MySQL on ${id} is not responding`);
      if (!lacks(mysql, purged)) continue;
      const params = encodeSubmitParams("rebuild", { from: self, force: true });
      const { number } = await call(peers, id, { method: "jobs.submit", params });
      this.#task.report(`Rebuilding ${id} (its job ${number})`);
      await this.#awaitRebuild(id, number).catch((cause) => {
        throw new Error(`${id}: ${messageOf(cause)}`, { cause });
      });
    }
  }

  async #awaitRebuild(node: string, number: number): Promise<void> {
    const { peers, clock } = this.#context;
    const followed = { node, number, deadlineMs: readMs, outageMsMax: agentRestartMs };
    const result = await readJobToEnd(peers, followed, {
      now: () => clock.now(),
      sleep: (ms) => waitUnless(this.#task.signal, clock, ms),
      onPage: ({ job }) => job.progress && this.#task.progress(job.progress),
    });
    requireDone(result);
  }

  async #follow(seeded: boolean): Promise<void> {
    const { self, node } = this.#context;
    await this.#waitFor(() => isPrimary(this.#context) || node()?.state.role !== "leader");
    if (!isPrimary(this.#context)) {
      throw new Error(`The primary has changed: run "xenon cluster switchover --to ${self}"`);
    }
    const { leader, mysql } = await this.#findSource();
    const { standby, access, cluster, record, version } = primaryState(this.#context);
    if (this.#request.erase) return void await access.set({ readOnly: false, reason: "" }, version);
    if (!record?.readOnly) {
      throw new Error("The cluster was made writable: cancel this job and repeat the command");
    }
    const addresses = leader?.members ?? [this.#request.address];
    const local = await readSummary(this.#context.query);
    const source = await readSummary(sourceServer(mysql, this.#request).query);
    const accepted = [...subtract(local.executed, source.executed).sources.keys()];
    const own = [...new Set([...ownOrigins(this.#context), ...accepted])].slice(0, ownMax);
    const dump = isDump(record, cluster, source.executed) && { dump: "loaded" } as const;
    const transport = leader === null ? this.#request.transport : this.#transport;
    await standby.follow(
      { ...this.#request, transport, cluster: leader?.cluster ?? null, addresses, own },
      { expected: version, notes: seeded ? {} : { ...notesForSource(record, addresses), ...dump } },
    );
  }

  async #waitForChannel(): Promise<string> {
    await this.#waitFor(() => {
      // Null after a failover; the next primary then connects.
      const channel = this.#context.node()?.status().upstream?.channel;
      if (channel?.state === "failed") {
        throw new Error(`The cluster is a standby, but cannot replicate: ${channel.error}`);
      }
      return channel?.state !== "connecting";
    });
    const { access } = this.#context.store.current.durable.membership ?? {};
    for (const problem of dumpProblems(access)) this.#task.report(`Before a promotion: ${problem}`);
    return `This cluster is a read-only standby of ${this.#request.address}`;
  }

  /** A finished copy is not given up for a problem that the operator can fix. */
  async #retry(step: () => Promise<void>): Promise<void> {
    const { report, signal } = this.#task;
    for (let reported = "";; await waitUnless(signal, this.#context.clock, retryMs)) {
      try {
        return await step();
      } catch (error) {
        signal.throwIfAborted();
        if (messageOf(error) !== reported) {
          report(`Retrying until the job is canceled: ${messageOf(error)}`);
        }
        reported = messageOf(error);
      }
    }
  }

  async #waitFor(condition: () => boolean | Promise<boolean>): Promise<void> {
    const polling = { everyMs: pollMs, limitMs: Infinity, signal: this.#task.signal };
    await pollUntil(this.#context.clock, polling, condition);
  }
}

function lacks({ executed, received }: NodeStatus["mysql"], gtids: GtidSet): boolean {
  return !contains(union(parse(executed), parse(received)), gtids);
}

/** An agent outside a cluster creates no accounts, and a copy of a member has no agent. */
const signsOfMember = [
  `SELECT 1 FROM mysql.user WHERE User REGEXP ${quoteString(anyMemberAccountPattern)} LIMIT 1`,
  "SELECT 1 FROM performance_schema.session_connect_attrs " +
  `WHERE ATTR_NAME = 'program_name' AND ATTR_VALUE = ${quoteString(programName)} LIMIT 1`,
];

/** Refuses a member of a xenon cluster: it sends uncommitted transactions, which a failover may rewind. */
async function refuseManagedSource(source: Query, address: string): Promise<void> {
  for (const sql of signsOfMember) {
    // A managed service may hide these tables, and runs no agent.
    if ((await source(sql).catch(noRowsIfDenied)).length === 0) return;
  }
  throw new Error(
    `${address} belongs to a xenon cluster, and this cluster would keep the transactions that a ` +
      'failover rewinds there: run "xenon token create NAME --role site" on that cluster, and ' +
      "repeat this command with an agent's address and --token-file",
  );
}

/** ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR and ER_NO_SUCH_TABLE. */
function noRowsIfDenied(error: unknown): readonly never[] {
  if (error instanceof DatabaseError && [1044, 1142, 1146].includes(error.errno)) return [];
  throw error;
}
