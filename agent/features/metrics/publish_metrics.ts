/** The metrics of `[publish] command`. Only a leader that has such a command reports them. */
import type { PublishStatus } from "../../base/schemas/status.ts";
import { counter, gauge, type Metric } from "../../transport/http/exposition.ts";

export function publishMetrics(publish: PublishStatus | undefined): readonly Metric[] {
  if (publish === undefined) return [];
  const { state, failures, tookMs } = publish;
  return [
    gauge("xenon_published", "1 if the last publish command succeeded.", state === "published"),
    counter("xenon_publish_failures_total", "Failed publish commands.", failures),
    gauge(
      "xenon_publish_seconds",
      "Time from the election to the first successful publish command.",
      tookMs === null ? [] : [{ value: tookMs / 1_000, labels: {} }],
    ),
  ];
}
