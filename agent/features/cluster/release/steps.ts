/** The part of `xenon cluster release` that reads and changes the server of this host. */
import { Connection } from "../../../../mysql/client/client.ts";
import {
  cleanUpPrimary,
  ownSemiSync,
  releasePrimary,
  releaseReplica,
} from "../../../../mysql/plans/plan_release.ts";
import {
  type AccountRow,
  accountRows,
  accountsQuery,
  allAccountsQuery,
  isReplicationAccount,
} from "../../../../mysql/accounts/replication_account.ts";
import { findLongTransactions } from "../../../../mysql/replication/busy_applier.ts";
import {
  readReplicationState,
  type ReplicationState,
} from "../../../../mysql/replication/state.ts";
import { channelTls } from "../../../../mysql/replication/source_tls.ts";
import { readUnit } from "../../../../mysql/server/server_service.ts";
import { channelSummary } from "../../../diagnosis/cluster/topology_text.ts";
import type { ChangeReport, Probe, ReleasePlan, StepParams } from "../../../schemas/release.ts";
import type { Config } from "../../../config/config_shape.ts";
import { copyAccount } from "../../data/copies/clone_donor.ts";
import { readServerLocation } from "../../mysql/server/server.ts";
import { ServerSession } from "../../mysql/server/server_changes.ts";
import { setSchedulerLine } from "../../mysql/server/scheduler_line.ts";
import { disableEvents } from "./events.ts";
import type { Context } from "../../context.ts";
import { pollFor } from "../../../../lib/real_clock.ts";

export type StepParts = Pick<Context, "secrets" | "config" | "memberTransports">;

const loginMs = 15_000;
const connectMs = 15_000;
const pollMs = 50;
const unlessUninstalled = "If you keep xenon installed";

/** Changes nothing. */
export function probeServer(
  parts: StepParts,
  { primary, source }: Pick<ReleasePlan, "primary" | "source">,
): Promise<Probe> {
  const { config } = parts;
  const { user } = config.replication;
  return ServerSession.use(config, async (session) => {
    const facts = await session.read();
    const isPrimary = primary === config.server.id;
    const exists = accountRows(await session.query(accountsQuery([user]))).length > 0;
    let account: Probe["account"] = "absent";
    if (exists) {
      const usable = isPrimary || await canReplicate(parts, { source, user, primary });
      account = usable ? "usable" : "other";
    }
    return {
      blocker: isPrimary ? null : replicaBlocker(facts.state, source),
      user,
      account,
      semiSync: ownSemiSync(facts),
    };
  });
}

/** Idempotent. */
export function runReleaseStep(
  parts: StepParts,
  { plan, step, dryRun }: StepParams,
): Promise<ChangeReport> {
  const { config, secrets } = parts;
  const { sslCa } = channelTls(config.replication.transport);
  const goal = { ...plan, sslCa, password: secrets.replicationPassword.reveal() };
  return ServerSession.use(config, async (session) => {
    const accounts = await clusterAccounts(parts, session, plan);
    if (step === "replica" && !dryRun && !await canReplicate(parts, plan)) {
      throw new Error(
        `the account ${plan.user} cannot replicate from the primary with the password in ` +
          "replication.passwd-file of this node",
      );
    }
    const applierBusy = step === "replica" && await findLongTransactions(session.query) !== null;
    const events = step === "replica" ? await disableEvents(config, { dryRun, applierBusy }) : null;
    if (!dryRun) await setSchedulerLine(config, (await session.read()).startup.version, false);
    const report = await session.apply((read) => {
      const facts = { ...read, accounts, applierBusy, hasEnabledEvents: events?.remain ?? false };
      if (step === "primary") return releasePrimary(facts, goal);
      if (step === "replica") return releaseReplica(facts, goal);
      // In a dry run the members still use their own accounts.
      const inUse = dryRun ? [] : read.state.readers.map(({ user }) => user);
      return cleanUpPrimary(facts, { user: plan.user, inUse });
    }, { dryRun });
    if (step === "replica" && !dryRun) await untilReceiving(session);
    if (step === "cleanup") return report;
    return {
      changes: [...events?.changes ?? [], ...report.changes],
      manual: [...report.manual, ...await hostAdvice(config)],
    };
  });
}

/**
 * A release restarts the receiver, so it refuses if an operator or an error has stopped
 * replication.
 */
function replicaBlocker(
  { channels }: ReplicationState,
  { host, port }: ReleasePlan["source"],
): string | null {
  const channel = channels.find(({ name }) => name === "");
  if (channel?.sourceHost !== host || channel.sourcePort !== port) {
    return "its server does not replicate from the primary";
  }
  if (channel.receiver === "running" && channel.applier === "running") return null;
  return `its replication is not running (${channelSummary(channel)})`;
}

/** The accounts of all memberships, the account for clones, and the account that remains. */
async function clusterAccounts(
  { config, secrets }: StepParts,
  session: ServerSession,
  plan: ReleasePlan,
): Promise<readonly AccountRow[]> {
  const { user } = config.replication;
  const members = accountRows(await session.query(allAccountsQuery(user)));
  return [
    ...members.filter((row) => row.user !== user && isReplicationAccount(user, row.user)),
    ...accountRows(await session.query(accountsQuery([plan.user, copyAccount(secrets).user]))),
  ];
}

async function canReplicate(
  { memberTransports, secrets }: StepParts,
  { source, user, primary: agent }: Pick<ReleasePlan, "source" | "user" | "primary">,
): Promise<boolean> {
  const login = { ...source, user, password: secrets.replicationPassword.reveal() };
  try {
    const transport = await memberTransports.transportTo(source, {
      use: "probe",
      fresh: true,
      agent,
    });
    await using connection = await Connection.connect({ ...login, transport, connectMs: loginMs });
    const rows = await connection.query("SHOW GRANTS", { deadlineMs: loginMs });
    const grants = rows.flatMap((row) => Object.values(row)).map(String);
    return grants.some((grant) => /(REPLICATION SLAVE|ALL PRIVILEGES).* ON \*\.\*/.test(grant));
  } catch {
    return false;
  }
}

async function untilReceiving(session: ServerSession): Promise<void> {
  let error = "";
  const connected = await pollFor({ everyMs: pollMs, limitMs: connectMs }, async () => {
    const { channels } = await readReplicationState(session.query);
    const channel = channels.find(({ name }) => name === "");
    error = channel?.receiverError || "no error";
    return channel?.receiver === "running";
  });
  if (!connected) throw new Error(`its receiver does not connect: ${error}`);
}

/** Tasks that the agent did for this host and that the operator must take over. */
async function hostAdvice(config: Config): Promise<readonly string[]> {
  const { service } = await readServerLocation(config);
  const unit = service === null ? null : await readUnit({ service }).catch(() => null);
  const advice: string[] = [];
  if (unit?.enabled === false) {
    advice.push(`${unlessUninstalled}, run "systemctl enable ${service}", so that MySQL starts`);
  }
  if (unit?.restart === "") {
    advice.push(
      `${unlessUninstalled}, remove "Restart=no" from the unit ${service}: ` +
        "the agent no longer restarts MySQL",
    );
  }
  if (service === null && config.mysql.monitored) {
    advice.push("Put MySQL under a service manager: the agent no longer restarts it after a crash");
  }
  return advice;
}
