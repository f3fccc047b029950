/** Asks the cluster and the archive which names a restore will have, without restoring. */
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { findStatements } from "../../backup/archive/later_statements.ts";
import { lineageOf } from "../../backup/repository/catalog.ts";
import { readCatalog } from "../../backup/repository/catalog_reader.ts";
import { latestHistory } from "../../backup/repository/ownership.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import type { Plan } from "../../backup/restore/plan.ts";
import type { ImportRequest, KnownNames } from "../../backup/table_import/checks.ts";
import { changesNames, earlierNames } from "../../backup/table_import/earlier_names.ts";
import { contains, parse, subtract } from "../../mysql/gtid.ts";
import { replicationLogin } from "../backup/primary_log.ts";
import { readDeadlineMs } from "../calls/connect.ts";
import { findConfig, readConfig } from "../lookup.ts";
import type { Cluster, CommandContext } from "../ports.ts";

interface Sources {
  readonly cluster: Cluster;
  readonly primary: NodeStatus;
  readonly statuses: readonly NodeStatus[];
  readonly repository: Repository;
  readonly plan: Plan;
}

/** Rejects with the reason if the binary log does not lead from the restore to the primary's present. */
export async function findEarlierNames(
  context: CommandContext,
  { cluster, primary, statuses, repository, plan }: Sources,
  { patterns, into, rule }: ImportRequest,
): Promise<KnownNames> {
  if (statuses.some(({ unlogged }) => unlogged)) throw new Error("a member has unlogged writes");
  const sources = patterns.map(({ schema }) => rule(schema));
  const schemas = [...new Set([...sources, ...into === undefined ? [] : [rule(into)]])];
  const ids = statuses.filter(({ mysql }) => mysql.state === "ALIVE").map(({ id }) => id);
  const answers = await callEach(cluster, ids, {
    method: "copy.objects",
    params: { schemas },
    deadlineMs: readDeadlineMs(context),
  });
  const own = answers.find(({ id }) => id === primary.id);
  if (own === undefined || "failed" in own) throw new Error("the primary did not list its tables");
  const { objects: current } = own.ok;
  const executed = parse(own.ok.executed);
  const catalog = await readCatalog(repository);
  const history = latestHistory(catalog);
  if (history?.number !== plan.history || !contains(executed, plan.gtids)) {
    throw new Error("the primary has another history");
  }
  let login: ReturnType<typeof replicationLogin> | undefined;
  const connect = async () => {
    const config = readConfig(await findConfig(context.env, context.config));
    return await (await (login ??= replicationLogin(context, config))).connect();
  };
  const later = await findStatements(
    { repository, segments: lineageOf(catalog, history).segments, connect },
    subtract(executed, plan.gtids),
    (statement) => changesNames(statement, sources),
  );
  if (later.some(({ isUndecodable }) => isUndecodable)) {
    throw new Error("a later statement cannot be decoded");
  }
  const elsewhere = answers.flatMap((answer) => "ok" in answer ? answer.ok.objects : []);
  return { ...earlierNames(rule, { current, elsewhere, later }), current };
}
