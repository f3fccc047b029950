/** The first page: key figures, the topology, and what needs attention, which comes first in an outage. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { ActionButton } from "./actions.tsx";
import { dateTime } from "./format.ts";
import { Jobs, useJobs } from "./jobs.tsx";
import { failedRebuilds, jobsToShow } from "./recent.ts";
import { pause, resume, switchover } from "./operations.ts";
import { Topology } from "./topology.tsx";
import { Card, Command, Fact, NodeName, State } from "./widgets.tsx";
import { hostName, memberName, withNames } from "./names.ts";
import { RecentFailover } from "./history.tsx";
import { Problems } from "./problems.tsx";
import { isServing } from "./summary.ts";
import type { CheckName } from "../agent/diagnosis/registry/checks.ts";
import { formatElapsed } from "../lib/units.ts";

export function OverviewPage({ cluster }: { readonly cluster: ClusterDocument }) {
  const running = jobsToShow(cluster.jobs);
  const failed = failedRebuilds(useJobs(cluster).data?.jobs ?? [], Date.parse(cluster.at));
  const actions = cluster.cluster !== null && (
    <div class="row">
      {cluster.primary !== null && <ActionButton action={switchover(cluster)} />}
      <ActionButton action={cluster.pause === null ? pause : resume} />
    </div>
  );
  return (
    <>
      {!isServing(cluster) && <Problems cluster={cluster} />}
      <RecentFailover cluster={cluster} />
      {failed.length > 0 && <Jobs title="Failed rebuilds" jobs={failed} />}
      <Figures cluster={cluster} />
      <Card title="Topology" aside={actions}>
        <Topology cluster={cluster} />
      </Card>
      {isServing(cluster) && <Problems cluster={cluster} />}
      <PendingRestarts cluster={cluster} />
      {running.length > 0 && <Jobs title="Running jobs" jobs={running} />}
    </>
  );
}

function Figures({ cluster }: { readonly cluster: ClusterDocument }) {
  const { primary, term, tolerance } = cluster;
  const failures = tolerance?.failures ?? 0;
  const noPrimary = cluster.verdict.name === "member_too_old" ? "Unknown" : "None";
  return (
    <dl class="facts">
      <Fact
        label="Primary"
        value={primary === null ? noPrimary : hostName(primary) ?? <NodeName id={primary} />}
        note={primary && hostName(primary) ? `${primary}, term ${term}` : `Election term ${term}`}
      />
      <Fact
        label="Failure tolerance"
        value={tolerance === null ? "Unknown" : toleratedFailures(failures)}
        note="For a failover without data loss"
      />
      <PredictedDowntime cluster={cluster} />
      <AutomaticFailover cluster={cluster} />
      <LastBackup cluster={cluster} />
      <Verification last={cluster.verification} />
    </dl>
  );
}

function toleratedFailures(count: number) {
  if (count === 0) return <State tone="warn">None left</State>;
  return `${count} ${count === 1 ? "failure" : "failures"}`;
}

/** The agent's upper bound, which is no prediction. */
const estimateMsMax = 3_600_000;

function PredictedDowntime({ cluster }: { readonly cluster: ClusterDocument }) {
  const { predictedDowntime, outageIfPrimaryFails, verdict } = cluster;
  const label = "Predicted downtime";
  const note = "If the primary's host fails now";
  if (verdict.name === "leader_missing" || verdict.name === "leader_opening") {
    const value = <State tone="bad">Down now</State>;
    return <Fact label={label} value={value} note="No member accepts writes" />;
  }
  if (verdict.name === "majority_silent") {
    const value = <State tone="bad">No quorum</State>;
    return (
      <Fact label={label} value={value} note="No failover is possible until enough voters return" />
    );
  }
  if (outageIfPrimaryFails) {
    const value = <State tone="warn">Outage</State>;
    return <Fact label={label} value={value} note={`${note}, no failover restores writes`} />;
  }
  if (predictedDowntime !== null && predictedDowntime.ms >= estimateMsMax) {
    return <Fact label={label} value="Unknown" note="A replica makes little or no progress" />;
  }
  const value = predictedDowntime === null ? "Unknown" : formatElapsed(predictedDowntime.ms);
  return <Fact label={label} value={value} note={note} />;
}

function LastBackup({ cluster }: { readonly cluster: ClusterDocument }) {
  const label = "Last backup";
  const warning = (state: string, note: string) => (
    <Fact label={label} value={<State tone="warn">{state}</State>} note={note} />
  );
  if (!cluster.members.some(({ status }) => status?.repository)) {
    return <Fact label={label} value="No repository" note="Run xenon backup setup" />;
  }
  const repository = cluster.members.find(({ id }) => id === cluster.primary)?.status?.repository;
  if (repository === undefined || repository.unknown) {
    return <Fact label={label} value="Unknown" note="Run xenon backup list" />;
  }
  const { at, lastBackupAt, lagSeconds, lastDrill } = repository;
  if (lastBackupAt === null) return warning("None", "Nothing can be restored yet");
  const age = `${formatElapsed(Math.max(0, at - lastBackupAt))} ago`;
  if (lastDrill?.ok === false) return warning(age, "The last restore drill failed");
  if (cluster.warnings.some(({ name }) => name === ("backup_overdue" satisfies CheckName))) {
    return warning(age, "A backup is overdue");
  }
  const lag = lagSeconds === null ? "unknown" : formatElapsed(lagSeconds * 1_000);
  return <Fact label={label} value={age} note={`Archive lag: ${lag}`} />;
}

function AutomaticFailover({ cluster }: { readonly cluster: ClusterDocument }) {
  const { pause, members, primary } = cluster;
  const label = "Automatic failover";
  const warning = (state: string, note: string) => (
    <Fact label={label} value={<State tone="warn">{state}</State>} note={note} />
  );
  if (cluster.cluster === null) return warning("Off", "Not in a cluster");
  if (pause !== null) {
    return warning(
      "Paused",
      `Until ${dateTime(pause.until)}${pause.reason && `: ${pause.reason}`}`,
    );
  }
  const isOnlyVoter = members.find(({ id }) => id === primary)?.status?.voters.length === 1;
  return isOnlyVoter
    ? warning("Not possible", "No other server votes")
    : <Fact label={label} value="On" />;
}

function PendingRestarts({ cluster }: { readonly cluster: ClusterDocument }) {
  const pending = cluster.members.filter(({ status }) => status?.mysqld.pendingRestart);
  const agents = cluster.members.flatMap(({ id, status }) =>
    status?.pendingSettings ? `${memberName(id)} (${status.pendingSettings.join(", ")})` : []
  );
  if (pending.length + agents.length === 0) return null;
  return (
    <Card title="Restart pending">
      {pending.length > 0 && (
        <>
          <p>MySQL needs a restart on {pending.map(({ id }) => memberName(id)).join(", ")}.</p>
          <Command text="xenon cluster restart --pending" />
        </>
      )}
      {agents.length > 0 && (
        <p>The agent needs a restart on {agents.join(", ")}. Restart one at a time.</p>
      )}
    </Card>
  );
}

const results = {
  equal: ["ok", "Equal"],
  different: ["bad", "Data differs"],
  incomplete: ["warn", "Incomplete"],
} as const;

function Verification({ last }: { readonly last: ClusterDocument["verification"] }) {
  const label = "Last verification";
  if (!last) return <Fact label={label} value="None" note="Run xenon cluster verify" />;
  const [tone, text] = results[last.result];
  const note = `${dateTime(last.endedAt)}: ${withNames(last.message)}`;
  return <Fact label={label} value={<State tone={tone}>{text}</State>} note={note} />;
}
