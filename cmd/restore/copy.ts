/** Runs `xenon restore --copy`. The agent's MySQL account may be local, so it uses a temporary one. */
import { parseEndpoint } from "../../agent/base/config/endpoint.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";
import type { NodeStatus } from "../../agent/base/schemas/status.ts";
import { callOrThrow } from "../../agent/procedures/calls.ts";
import { gather } from "../../agent/procedures/gather.ts";
import { statusesOf } from "../../agent/shared/cluster/gather.ts";
import { clientFileOf, connectToRestored } from "../../backup/restore/replay_server.ts";
import { lockRestoreDirectory, readState, workName } from "../../backup/restore/restore_state.ts";
import { importTables } from "../../backup/table_import/import_tables.ts";
import { temporaryName } from "../../backup/table_import/plan.ts";
import { messageOf, quoteShell } from "../../lib/text.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { Connection } from "../../mysql/client/client.ts";
import { quoteAccount } from "../../mysql/sql/quote.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import { changeDeadlineMs, openLocalCluster, queryDeadlineMs } from "../calls/connect.ts";
import { CommandError } from "../exit.ts";
import { findConfig, readConfig } from "../lookup.ts";
import type { Cluster, CommandContext, Screen } from "../ports.ts";
import type { RestoreOptions } from "./options.ts";

interface Copying extends CommandContext {
  /** Of a finished restore. */
  readonly directory: string;
  readonly screen: Screen;
  readonly signal: AbortSignal;
}

const lagSecondsMax = 2;
const lagCheckMs = 1_000;

export async function copyToPrimary(
  context: Copying,
  { copy = [], into, jsonAsText }: RestoreOptions,
) {
  const { directory, screen } = context;
  const work = `${directory}/${workName}`;
  const state = await readState(work);
  if (state?.phase !== "done") {
    throw new CommandError(`There is no finished restore in ${directory}`, {
      next: "add --before, --time or --latest, or name its directory with --dir",
    });
  }
  const clientFile = clientFileOf({ directory: work });
  const stop = `xenon restore --stop --dir ${quoteShell(directory)}`;
  await using resources = new AsyncDisposableStack();
  resources.use(await lockRestoreDirectory(directory));
  const restored = await connectToRestored(clientFile).catch((cause) => {
    throw new CommandError("The temporary server is not running", {
      cause,
      next: `run ${stop}, and restore again`,
    });
  });
  resources.use(restored);
  const cluster = await openLocalCluster(context);
  screen.line(`Copying to the primary from the restore ${state.request}`);
  try {
    let isWhole = true;
    const lines = await importTables({
      source: await TableReader.open(restored),
      primary: await connectToPrimary(context, cluster, resources),
      patterns: copy,
      into,
      jsonAsText,
      excluded: state.excluded ?? [],
      report(line) {
        isWhole = false;
        screen.line(line);
      },
      progress: throttled(context, cluster),
    });
    return { lines, isWhole, kept: `The restored data is kept until ${stop}` };
  } catch (error) {
    const option = `--defaults-file=${quoteShell(clientFile)}`;
    throw new CommandError(messageOf(error), {
      details: [`mysql and mysqldump reach the restored data with ${option}`],
      next:
        `the restored data is kept: repeat the command without --before, --time or --latest, or run ${stop}`,
    });
  }
}

/** The account is locked after its only login, in case this process cannot drop it. */
async function connectToPrimary(
  context: Copying,
  cluster: Cluster,
  resources: AsyncDisposableStack,
) {
  const { replication: { transport } } = readConfig(await findConfig(context.env, context.config));
  const { nodes, view } = await gather(cluster, queryDeadlineMs(context));
  const address = parseEndpoint(
    statusesOf(nodes).find(({ id }) => id === view.leader)?.mysql.endpoint ?? "",
  );
  if (address === null) throw new Error("The cluster has no primary: see xenon why");
  const user = temporaryName();
  const deadlineMs = changeDeadlineMs(context);
  const password = newPassword(crypto.randomUUID(), Infinity);
  const account = { user, host: "%" };
  const call = { method: "user.change", deadlineMs } as const;
  await callOrThrow(cluster, {
    ...call,
    node: view.id,
    params: {
      ...account,
      kind: "create",
      password,
      requireX509: false,
      grants: { kind: "everything" },
    },
    action: "create an account on the primary",
    next: "see xenon why",
  });
  resources.defer(async () => {
    const answer = await callPeer(cluster, view.id, {
      ...call,
      params: { ...account, kind: "drop" },
    });
    if ("failed" in answer) {
      context.screen.line(`Warning: the account ${user} remains until the next copy`);
    }
  });
  const login = { ...address, user, password, transport, connectMs: deadlineMs };
  const primary = await TableReader.open(resources.use(await Connection.connect(login)));
  await primary.query(`ALTER USER ${quoteAccount(user, "%")} ACCOUNT LOCK`);
  return primary;
}

/** Waits while all voters lag, because a failover would have to wait for one of them. */
function throttled(context: Copying, cluster: Cluster): (line: string) => Promise<void> {
  const { env, screen, signal } = context;
  const isReplica = ({ id, voters, mysql }: NodeStatus) =>
    voters.includes(id) && mysql.applierRunning;
  let checkAt = 0;
  let lagging = false;
  // In the background, so that an unreachable member does not slow the copy down.
  const check = async () => {
    checkAt = Infinity;
    const { nodes } = await gather(cluster, queryDeadlineMs(context)).catch(() => ({ nodes: [] }));
    const lags = statusesOf(nodes).filter(isReplica).map(({ mysql }) =>
      Number(mysql.secondsBehind)
    );
    lagging = lags.length > 0 && Math.min(...lags) > lagSecondsMax;
    checkAt = env.now() + lagCheckMs;
  };
  return async (line) => {
    for (;; await env.sleep(lagCheckMs / 4)) {
      signal.throwIfAborted();
      if (env.now() >= checkAt) void check();
      screen.progress(lagging ? `${line}; waiting for the replicas` : line);
      if (!lagging) return;
    }
  };
}
