/**
 * A smallest list of `lines` that still fails. All of them together must fail. One responsible line
 * among n takes about log2(n) to 2 log2(n) runs.
 */
export async function reduce<T>(
  lines: readonly T[],
  fails: (lines: readonly T[]) => Promise<boolean>,
  kept: readonly T[] = [],
): Promise<readonly T[]> {
  if (lines.length <= 1) return lines;
  const first = lines.slice(0, lines.length >> 1);
  const second = lines.slice(lines.length >> 1);
  if (await fails([...kept, ...first])) return await reduce(first, fails, kept);
  if (await fails([...kept, ...second])) return await reduce(second, fails, kept);
  // Each half has a part of the cause.
  const ofFirst = await reduce(first, fails, [...kept, ...second]);
  return [...ofFirst, ...await reduce(second, fails, [...kept, ...ofFirst])];
}
