/** A small line chart over time. Series differ in dash pattern as well as in colour. */
import { clockTime } from "./format.ts";

export interface Series {
  readonly name: string;
  /** Oldest first. A null value is a gap in the line. */
  readonly points: readonly { readonly at: number; readonly value: number | null }[];
}

interface ChartProps {
  readonly title: string;
  readonly unit: string;
  readonly series: readonly Series[];
}

const styles = 5;

export function Chart({ title, unit, series }: ChartProps) {
  const points = series.flatMap(({ points }) => points).filter(({ value }) => value !== null);
  if (points.length < 2) return <p class="muted">No samples yet.</p>;
  const times = points.map(({ at }) => at);
  const from = Math.min(...times);
  const to = Math.max(...times);
  const peak = Math.max(...points.map(({ value }) => value ?? 0));
  const top = roundUp(peak);
  const pathOf = ({ points }: Series) =>
    points.map(({ at, value }, index) => {
      if (value === null) return "";
      const verb = (points[index - 1]?.value ?? null) === null ? "M" : "L";
      return `${verb}${100 * (at - from) / (to - from || 1)} ${100 - 100 * value / top}`;
    }).join("");
  return (
    <figure class="chart">
      <p class="note muted">{top} {unit}</p>
      <svg
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}, at most ${Math.round(peak)} ${unit}`}
      >
        {series.map((line, index) => (
          <path key={line.name} class={`series-${index % styles}`} d={pathOf(line)} />
        ))}
      </svg>
      <p class="row spread note muted">
        <span>{clockTime(from)}</span>
        <span>{clockTime(to)}</span>
      </p>
      <ul class="row legend note">
        {series.map(({ name, points }, index) => (
          <li key={name}>
            <svg aria-hidden="true">
              <line class={`series-${index % styles}`} x2="22" y1="4" y2="4" />
            </svg>
            {name} <span class="muted">(now {points.at(-1)?.value?.toFixed(0) ?? "unknown"})</span>
          </li>
        ))}
      </ul>
    </figure>
  );
}

/** The next of 1, 2, 5, 10, 20, ... */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}
