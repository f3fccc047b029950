/** The Prometheus text exposition format. */

/** A metric family. */
export interface Metric {
  /** Ends in a base unit such as `_seconds` or `_bytes`; a counter ends in `_total`. */
  readonly name: string;
  readonly type: "gauge" | "counter" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

export interface Sample {
  readonly value: number;
  /** Label values must be few, because each one creates a permanent series. */
  readonly labels?: Readonly<Record<string, string>>;
  /** For the parts of a histogram. */
  readonly suffix?: "_bucket" | "_sum" | "_count";
}

/** A flag, a number, labeled samples, or null if unknown. */
export type Value = boolean | number | null | readonly Sample[];

export function gauge(name: string, help: string, value: Value): Metric {
  return { name, type: "gauge", help, samples: samplesOf(value) };
}

export function counter(name: string, help: string, value: Value): Metric {
  return { name, type: "counter", help, samples: samplesOf(value) };
}

/** Counts observations in cumulative buckets with these upper limits. */
export class Histogram {
  readonly #buckets: { readonly limit: number; count: number }[];
  #sum = 0;

  constructor(limits: readonly number[]) {
    this.#buckets = [...limits, Infinity].map((limit) => ({ limit, count: 0 }));
  }

  observe(value: number): void {
    this.#sum += value;
    for (const bucket of this.#buckets) if (value <= bucket.limit) bucket.count++;
  }

  samples(labels: Sample["labels"] = {}): readonly Sample[] {
    return [
      ...this.#buckets.map(({ limit, count }): Sample => {
        const le = limit === Infinity ? "+Inf" : String(limit);
        return { value: count, labels: { ...labels, le }, suffix: "_bucket" };
      }),
      { value: this.#sum, labels, suffix: "_sum" },
      { value: this.#buckets.at(-1)?.count ?? 0, labels, suffix: "_count" },
    ];
  }
}

/** One sample per possible value: 1 for the current one, 0 for the others. */
export function oneOf(
  label: string,
  values: readonly string[],
  present: string,
): readonly Sample[] {
  return values.map((word) => ({ value: Number(word === present), labels: { [label]: word } }));
}

/** One sample of 1 for each of these label sets. */
export function present(sets: readonly Readonly<Record<string, string>>[]): readonly Sample[] {
  return sets.map((labels) => ({ value: 1, labels }));
}

/** The content type of the text. */
export const expositionType = "text/plain; version=0.0.4; charset=utf-8";

/** Omits metrics without samples. */
export function expose(metrics: readonly Metric[]): string {
  return metrics.filter(({ samples }) => samples.length > 0).map(familyText).join("");
}

function samplesOf(value: Value): readonly Sample[] {
  if (value === null) return [];
  return typeof value === "object" ? value : [{ value: Number(value) }];
}

function familyText({ name, type, help, samples }: Metric): string {
  const lines = samples.map(({ value, labels = {}, suffix = "" }) =>
    `${name}${suffix}${labelText(labels)} ${value}`
  );
  return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`, ...lines]
    .map((line) => `${line}\n`).join("");
}

function labelText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
}

function escaped(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
