/** One member: its state, GTID sets, errant transactions, differing settings and log. */
import type { ClusterDocument, Job, NodeDetails } from "../agent/api/schemas.ts";
import { ActionButton } from "./actions.tsx";
import { useResource } from "./api.ts";
import { Jobs, useJobs } from "./jobs.tsx";
import { jobsToShow } from "./recent.ts";
import { rebuild, switchover } from "./operations.ts";
import { describeLink, describeMember, type Member } from "./summary.ts";
import { Card, Command, Gtids, Loaded, Pairs, Problem, State } from "./widgets.tsx";
import { memberName, sentence, withNames } from "./names.ts";
import { Problems } from "./problems.tsx";
import { formatElapsed } from "../lib/units.ts";

const refreshMs = 3_000;
const jobsMax = 3;

export function NodePage(
  { cluster, id }: { readonly cluster: ClusterDocument; readonly id: string },
) {
  const details = useResource<NodeDetails>(
    `/nodes/${encodeURIComponent(id)}`,
    refreshMs,
    cluster.term,
  );
  const listed = useJobs(cluster).data?.jobs ?? [];
  const member = cluster.members.find((member) => member.id === id);
  if (member === undefined) {
    return <Problem>{memberName(id)} is not a member of this cluster.</Problem>;
  }
  const isOwn = ({ node }: Job) => node === id;
  const jobs = jobsToShow(cluster.jobs.filter(isOwn), listed.filter(isOwn)).slice(0, jobsMax);
  return (
    <>
      <Status cluster={cluster} member={member} />
      <Problems cluster={cluster} node={id} />
      {jobs.length > 0 && <Jobs title="Recent jobs" jobs={jobs} />}
      <Loaded resource={details}>
        {({ answered, gtids, errant, settings, settingsCompared, log, errors }) =>
          answered && (
            <>
              {errors.map((error) => <Problem key={error}>Cannot read {withNames(error)}</Problem>)}
              {gtids !== null && <GtidSets gtids={gtids} />}

              {errant !== null && <Errant errant={errant} />}
              <Settings
                settings={settings.filter(({ differs }) => differs)}
                unknown={settingsCompared ? null : whyUnknown(cluster)}
              />

              <Card title="Agent log, newest first">
                <pre class="scroll" tabIndex={0}>{log.toReversed().join("\n")}</pre>
              </Card>
            </>
          )}
      </Loaded>
    </>
  );
}

function Status(
  { cluster, member }: { readonly cluster: ClusterDocument; readonly member: Member },
) {
  const { id, status, error } = member;
  const { role, state, tone } = describeMember(cluster, member);
  const link = describeLink(member);
  const isReplica = status !== null && id !== cluster.primary;
  const actions = isReplica && status.role !== "WITNESS" && (
    <div class="row">
      {status.role === "FOLLOWER" && <ActionButton action={switchover(cluster, id)} />}
      <ActionButton action={rebuild(cluster, id)} />
    </div>
  );
  return (
    <Card title={memberName(id)} aside={actions}>
      <Pairs
        of={{
          [role]: <State tone={tone}>{state}</State>,
          ...(isReplica && { Replication: <State tone={link.tone}>{link.text}</State> }),
          Address: id,
          Status: sentence(status?.sentence ?? error ?? ""),
          ...(status?.mysql.lastError &&
            { "Last MySQL error": <pre>{status.mysql.lastError}</pre> }),
          ...(status && {
            MySQL: [status.mysql.endpoint, status.mysql.version].filter(Boolean).join(", version "),
            Agent: `xenon ${status.agentVersion}, ${status.role.toLowerCase()} ` +
              `in term ${status.term}, up ${formatElapsed(status.uptimeSeconds * 1_000)}`,
          }),
        }}
      />
    </Card>
  );
}

function GtidSets({ gtids }: { readonly gtids: NonNullable<NodeDetails["gtids"]> }) {
  const compared = (set: string | null) => set === null ? "Unknown" : <Gtids set={set} />;
  return (
    <Card title="GTID sets">
      <Pairs
        of={{
          Executed: <Gtids set={gtids.executed} />,
          Retrieved: <Gtids set={gtids.retrieved} />,
          "Only on the primary": compared(gtids.missing),
          "Only on this server": compared(gtids.extra),
        }}
      />
    </Card>
  );
}

const errantLabels: Readonly<Record<string, string>> = {
  harmless: "Changed no data",
  memory: "Emptied a MEMORY table",
  data: "Changed data",
  unreadable: "No longer in the binary log",
};

function Errant({ errant }: { readonly errant: NonNullable<NodeDetails["errant"]> }) {
  const { gtids, diverged, classes, tables } = errant;
  return (
    <Card title="Errant transactions">
      {diverged && <State tone="bad">The data may differ from the primary's</State>}
      <Gtids set={gtids} />
      {(gtids !== "" || diverged) && (
        <>
          <Pairs
            of={{
              ...Object.fromEntries(
                classes.map((
                  { kind, gtids },
                ) => [errantLabels[kind] ?? kind, <Gtids key={kind} set={gtids} />]),
              ),
              Tables: tables.join(", ") || "None",
            }}
          />
          <Command text="xenon errant list" />
        </>
      )}
    </Card>
  );
}

function whyUnknown({ primary }: ClusterDocument): string {
  return primary === null ? "there is no primary" : "some settings could not be read";
}

function Settings(
  { settings, unknown }: Pick<NodeDetails, "settings"> & { readonly unknown: string | null },
) {
  return (
    <Card title="Settings that differ from the primary">
      {unknown !== null && <p class="muted">Unknown, because {unknown}</p>}
      {unknown === null && settings.length === 0 && <p class="muted">None</p>}
      {settings.length > 0 && (
        <div class="scroll" tabIndex={0}>
          <table class="even">
            <thead>
              <tr>
                <th>Setting</th>
                <th>This node</th>
                <th>Primary</th>
              </tr>
            </thead>
            <tbody>
              {settings.map(({ key, value, primaryValue }) => (
                <tr key={key}>
                  <td>
                    <code>{key}</code>
                  </td>
                  <td>{String(value ?? "not set")}</td>
                  <td>{String(primaryValue ?? "not set")}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Card>
  );
}
