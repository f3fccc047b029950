/** Recent lag and write rate, and every failover and switchover as a timeline. */
import type { ClusterDocument, History, Samples } from "../agent/api/schemas.ts";
import { useResource } from "./api.ts";
import { Chart } from "./chart.tsx";
import { dateTime } from "./format.ts";
import { Card, Gtids, Loaded, Pairs, State } from "./widgets.tsx";
import { memberName, sentence } from "./names.ts";
import { formatElapsed } from "../lib/units.ts";
import { type Change, kindOf, recentFailovers } from "./recent.ts";

const refreshMs = 5_000;

export function HistoryPage({ cluster }: { readonly cluster: ClusterDocument }) {
  const history = useResource<History>(
    "/history",
    refreshMs,
    `${cluster.term} ${cluster.verdict.name}`,
  );
  const samples = useResource<Samples>("/samples", refreshMs);
  const chart = (title: string, unit: string, key: "lagSeconds" | "transactionsPerSecond") => (
    <Card title={title}>
      <Loaded resource={samples}>
        {({ nodes }) => (
          <Chart
            title={title}
            unit={unit}
            series={nodes.map(({ node, samples }) => ({
              name: memberName(node),
              points: samples.map((sample) => ({ at: sample.at, value: sample[key] })),
            }))}
          />
        )}
      </Loaded>
    </Card>
  );
  return (
    <>
      <div class="columns">
        {chart("Replication lag", "s", "lagSeconds")}
        {chart("Write rate", "transactions/s", "transactionsPerSecond")}
      </div>
      <Card title="Failovers and switchovers">
        <Loaded resource={history}>
          {({ changes, unreachable }) => (
            <>
              {unreachable.length > 0 && (
                <p class="muted">
                  Without the records of {unreachable.map(memberName).join(", ")}.
                </p>
              )}
              {changes.length === 0 && <p class="muted">None.</p>}
              <ol class="divided">
                {changes.map((change, index) => (
                  <li key={change.term}>
                    <ChangeDetails change={change} open={index === 0} />
                  </li>
                ))}
              </ol>
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

/** Keeps a failover of the last day visible after the cluster has recovered. */
export function RecentFailover({ cluster }: { readonly cluster: ClusterDocument }) {
  const { data } = useResource<History>(
    "/history",
    3 * refreshMs,
    `${cluster.term} ${cluster.verdict.name}`,
  );
  const now = Date.parse(cluster.at);
  const recent = recentFailovers(data?.changes ?? [], now);
  const [last] = recent;
  if (last === undefined) return null;
  const downtime = downtimeOf(last);
  const name = memberName(last.primary);
  const what = kindOf(last) === "Failover" ? `Failover to ${name}` : `${name} was elected again`;
  return (
    <section class="card stack tight" aria-label="Recent failover">
      <p class="row spread">
        <State tone="warn">
          {what}, {formatElapsed(Math.max(0, now - Date.parse(last.at)))} ago
        </State>
        <a href="#/history">Show the timeline</a>
      </p>
      <p>
        {sentence(last.cause.message)}.
        {downtime !== null && ` Write downtime: ${downtime}.`}
        {recent.length > 1 && ` A primary was lost ${recent.length} times in the last 24 hours.`}
      </p>
    </section>
  );
}

function downtimeOf({ writeDowntime }: Change): string | null {
  return writeDowntime &&
    `${writeDowntime.atMost ? "at most " : ""}${formatElapsed(writeDowntime.ms)}`;
}

function ChangeDetails({ change, open }: { readonly change: Change; readonly open: boolean }) {
  const { previous, primary, cause, votes, steps, rewound } = change;
  const downtime = downtimeOf(change);
  return (
    <details open={open}>
      <summary>
        <strong>
          {kindOf(change)}: {previous !== null && `${memberName(previous)} → `}
          {memberName(primary)}
        </strong>
        <span class="muted">
          {` · ${dateTime(change.at)}`}
          {downtime !== null && ` · write downtime ${downtime}`}
          {!change.becameWritable && " · never became writable"}
        </span>
      </summary>
      <div class="stack">
        <Pairs
          of={{
            Cause: sentence(cause.message),
            [`Votes in term ${change.term}`]:
              votes.map(({ node, granted }) => `${memberName(node)} (${granted})`)
                .join(", ") || "Not recorded",
            "Rewound transactions": <Gtids set={rewound} />,
          }}
        />
        <Steps steps={steps} />
      </div>
    </details>
  );
}

function Steps({ steps }: Pick<Change, "steps">) {
  const percent = (ms: number) => `${100 * ms / (steps.at(-1)?.ms || 1)}%`;
  return (
    <ol class="steps">
      {steps.map(({ ms, message }, index) => (
        <li key={index}>
          <span>{Math.round(ms)} ms</span>
          <div class="track" aria-hidden="true">
            <span
              style={{ left: percent(ms), width: percent((steps[index + 1]?.ms ?? ms) - ms) }}
            />
          </div>
          <span>{sentence(message)}</span>
        </li>
      ))}
    </ol>
  );
}
