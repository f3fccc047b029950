/**
 * Draws the manual's chart of xenon and Group Replication from the saved output of beside.ts.
 *
 *     deno run -A bench/chart.ts
 */
export const resultsPath = new URL("results/beside.txt", import.meta.url);
export const chartPath = new URL("../docs/images/group-replication.svg", import.meta.url);

const titles: Readonly<Record<string, string>> = {
  "mysqld-kill": "mysqld crash",
  "mysqld-freeze": "mysqld frozen",
  "trytoleader": "switchover",
};
const products = [
  { name: "xenon", color: "#0b6bcb" },
  { name: "Group Replication (tuned)", color: "#8c959f" },
];
const width = 720;
const barLeft = 130;
const barWidthMax = 460;
const barHeight = 22;
const rowHeight = 62;
const top = 70;

interface Downtime {
  readonly medianMs: number;
  readonly maxMs: number;
}

interface Row {
  readonly fault: string;
  /** One entry per product. */
  readonly downtimes: readonly Downtime[];
}

if (import.meta.main) Deno.writeTextFileSync(chartPath, chart(Deno.readTextFileSync(resultsPath)));

/** Returns the SVG. Throws if the benchmark did not finish. */
export function chart(output: string): string {
  const conditions = /^Conditions: (.+)$/m.exec(output)?.[1];
  const rows = parseRows(output);
  if (conditions === undefined || rows.length === 0) {
    throw new Error("The output has no conditions or no results table; run bench/beside.ts again");
  }
  const longestMs = Math.max(...rows.flatMap((row) => row.downtimes.map((one) => one.medianMs)));
  const height = top + rows.length * rowHeight + 26;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" ` +
    `viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="14" fill="#1f2328">`,
    `<rect width="${width}" height="${height}" fill="#fff"/>`,
    `<text x="16" y="26" font-weight="bold">Write downtime: median (maximum), lower is better</text>`,
    ...products.map(({ name, color }, index) =>
      `<rect x="${barLeft + index * 90}" y="41" width="12" height="12" fill="${color}"/>` +
      `<text x="${barLeft + index * 90 + 18}" y="52">${name}</text>`
    ),
    ...rows.flatMap((row, index) => drawRow(row, top + index * rowHeight, longestMs)),
    `<text x="16" y="${height - 12}" font-size="12" fill="#59636e">${conditions}</text>`,
    "</svg>\n",
  ].join("\n");
}

function parseRows(output: string): readonly Row[] {
  return [...output.matchAll(/^\| ([a-z-]+) (\| \d.*)$/gm)].map(([, fault = "", cells = ""]) => ({
    fault,
    downtimes: [...cells.matchAll(/(\d+) \((\d+)\)/g)]
      .map(([, median, max]) => ({ medianMs: Number(median), maxMs: Number(max) })),
  }));
}

function drawRow({ fault, downtimes }: Row, y: number, longestMs: number): readonly string[] {
  const seconds = (ms: number) => (ms / 1_000).toFixed(2);
  return [
    `<text x="16" y="${y + barHeight + 6}">${titles[fault] ?? fault}</text>`,
    ...downtimes.map(({ medianMs, maxMs }, index) => {
      const barTop = y + index * (barHeight + 2);
      const barWidth = Math.max(1, Math.round(medianMs / longestMs * barWidthMax));
      return `<rect x="${barLeft}" y="${barTop}" width="${barWidth}" height="${barHeight}" ` +
        `fill="${products[index]?.color}"/>` +
        `<text x="${barLeft + barWidth + 8}" y="${barTop + 16}">` +
        `${seconds(medianMs)} s (${seconds(maxMs)})</text>`;
    }),
  ];
}
