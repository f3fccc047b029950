/** Parses and formats durations and sizes, such as "1h30m" and "50GB". */

/** The spellings of each suffix, with its size. The largest is first, as is the written spelling. */
type Suffixes = readonly (readonly [spellings: string, size: number])[];

/** The unit in which a setting or option is counted, and so that of a bare number. */
export interface Unit {
  readonly name: string;
  readonly kind: "duration" | "size" | "rate";
  /** In milliseconds or bytes. */
  readonly size: number;
}

const dayMs = 86_400_000;

export const units = {
  ms: { name: "milliseconds", kind: "duration", size: 1 },
  seconds: { name: "seconds", kind: "duration", size: 1000 },
  days: { name: "days", kind: "duration", size: dayMs },
  megabytes: { name: "MB", kind: "size", size: 2 ** 20 },
  megabytesPerSecond: { name: "MB/s", kind: "rate", size: 2 ** 20 },
} as const satisfies Record<string, Unit>;

const suffixes: Readonly<Record<Unit["kind"], Suffixes>> = {
  duration: [
    ["d day days", dayMs],
    ["h hr hrs hour hours", 3_600_000],
    ["m min mins minute minutes", 60_000],
    ["s sec secs second seconds", 1000],
    ["ms msec millisecond milliseconds", 1],
    // Last, so that weeks are written as days.
    ["w week weeks", 7 * dayMs],
  ],
  // Powers of 1024, as in MySQL.
  size: [["TB T TiB", 2 ** 40], ["GB G GiB", 2 ** 30], ["MB M MiB", 2 ** 20], [
    "KB K KiB",
    2 ** 10,
  ]],
  rate: [["GB/s GiB/s GB GiB G", 2 ** 30], ["MB/s MiB/s MB MiB M", 2 ** 20]],
};

/** Converts text with suffixes to the unit. Null for any other text, including a bare number. */
export function parseQuantity(text: string, unit: Unit): number | null {
  // "1M" could be a month, and "1Mb/s" a megabit.
  if (unit.kind === "duration" && /[\d\s]M(?![a-zA-Z])/.test(text)) return null;
  if (unit.kind === "rate" && /[MG]b/.test(text)) return null;
  const parts = [...text.trim().matchAll(/(\d{1,15}(?:\.\d{1,6})?)\s*([a-z/]+)\s*/giy)];
  if (parts.length === 0 || parts.map(([part]) => part).join("") !== text.trim()) return null;
  let total = 0;
  let previous = Infinity;
  for (const [, number, suffix = ""] of parts) {
    const [, size] = suffixes[unit.kind].find(([spellings]) =>
      spellings.toLowerCase().split(" ").includes(suffix.toLowerCase())
    ) ?? [];
    if (size === undefined || size >= previous) {
      return null;
    }
    total += Number(number) * size;
    previous = size;
  }
  // Rounding removes the binary error of "1.1s".
  return Number(total.toPrecision(15)) / unit.size;
}

/** Uses the largest suffix that needs no fraction. */
export function formatQuantity(value: number, unit: Unit): string {
  if (value === 0) return "0";
  const total = value * unit.size;
  const [spellings = "", size = unit.size] =
    suffixes[unit.kind].find(([, size]) => total % size === 0) ?? [];
  return `${total / size}${spellings.split(" ")[0]}`;
}

/** A measured size, such as "1.5 GB". Its units are powers of 1024, like those of the settings. */
export function formatBytes(bytes: number): string {
  const [spellings = "B", size = 1] = suffixes.size.find(([, size]) => bytes >= size) ?? [];
  const value = bytes / size;
  return `${value.toFixed(value >= 100 || size === 1 ? 0 : 1)} ${spellings.split(" ")[0]}`;
}

/** A measured duration: "0.4 s", "12 s", "3 min 5 s", "2 h 10 min", "3 days". */
export function formatElapsed(ms: number): string {
  return ms < 10_000 ? `${(ms / 1_000).toFixed(1)} s` : formatSeconds(Math.round(ms / 1_000));
}

/** For whole seconds. */
export function formatSeconds(seconds: number): string {
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min ${seconds % 60} s`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.round(hours / 24)} days`;
}
