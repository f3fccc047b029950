/**
 * Carries the meaning of time_zone = SYSTEM to another host. MySQL reports only an ambiguous abbreviation such as
 * CST, so the offsets are measured on the server. A restore then needs no time zone database.
 */
import { Buffer } from "node:buffer";
import { type Row, text } from "../../mysql/sql/rows.ts";

/** The range of TIMESTAMP, in seconds since 1970. */
const firstSecond = 1;
const lastSecond = 2 ** 31 - 1;
const sampleSeconds = 7 * 86_400;
/** A query of this size fits the smallest parser_max_mem_size. */
const termsMax = 500;
const epoch = "TIMESTAMP '1970-01-01 00:00:00'";

/** "START:OFFSET ..." in seconds: the offset from UTC, and each change of it. */
export async function readSystemTimeZone(
  query: (sql: string) => Promise<readonly Row[]>,
): Promise<string> {
  const offsetsAt = async (times: readonly number[]): Promise<number[]> => {
    if (times.length > termsMax) {
      return [
        ...await offsetsAt(times.slice(0, termsMax)),
        ...await offsetsAt(times.slice(termsMax)),
      ];
    }
    const local = times.map((time) =>
      `TIMESTAMPDIFF(SECOND, e, CONVERT_TZ(e + INTERVAL ${time} SECOND, '+0:00', 'SYSTEM'))`
    );
    const [row = {}] = await query(
      `SELECT CONCAT_WS(',', ${local.join()}) AS times FROM (SELECT ${epoch} AS e) AS epoch`,
    );
    return text(row, "times").split(",").map((time, index) => Number(time) - times[index]!);
  };
  const samples = Array.from(
    { length: Math.ceil(lastSecond / sampleSeconds) },
    (_, index) => firstSecond + index * sampleSeconds,
  );
  const offsets = await offsetsAt(samples);
  const changes = samples.map((to, index) => (
    { from: to - sampleSeconds, to, offset: offsets[index] }
  )).filter(({ offset }, index) => index > 0 && offset !== offsets[index - 1]);
  // One binary search for all changes at once.
  while (changes.some(({ from, to }) => to - from > 1)) {
    const middles = changes.map(({ from, to }) => Math.floor((from + to) / 2));
    for (const [index, offset] of (await offsetsAt(middles)).entries()) {
      const change = changes[index]!;
      change[offset === change.offset ? "to" : "from"] = middles[index]!;
    }
  }
  return [`0:${offsets[0]}`, ...changes.map(({ to, offset }) => `${to}:${offset}`)].join(" ");
}

const headerBytes = 44;
const abbreviation = "LOCAL\0";

/** A file for the TZ environment variable, in version 1 of the TZif format (RFC 8536). */
export function timeZoneFile(zone: string): Uint8Array {
  const changes = zone.split(" ").map((pair) => pair.split(":").map(Number) as [number, number]);
  const offsets = [...new Set(changes.map(([, offset]) => offset))];
  const int32 = (value: number) => Uint8Array.of(value >> 24, value >> 16, value >> 8, value);
  const counts = [changes.length, offsets.length, abbreviation.length].map(int32);
  return Buffer.concat([
    Buffer.from("TZif".padEnd(headerBytes - 4 * counts.length, "\0")),
    ...counts,
    ...changes.map(([start]) => int32(start)),
    Uint8Array.from(changes, ([, offset]) => offsets.indexOf(offset)),
    // Each offset is followed by a daylight saving flag and the position of its abbreviation.
    ...offsets.flatMap((offset) => [int32(offset), Uint8Array.of(0, 0)]),
    Buffer.from(abbreviation),
  ]);
}
