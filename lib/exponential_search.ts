/**
 * The result of `probe` for the lowest index at which it is not null, in a logarithmic number of calls.
 * It must not be null for any higher index either.
 */
export async function exponentialSearch<T>(
  probe: (index: number) => Promise<T | null>,
): Promise<T> {
  let low = 0;
  let high = 0;
  let found: T | null;
  while ((found = await probe(high)) === null) {
    low = high + 1;
    high = 2 * high + 1;
  }
  while (low < high) {
    const middle = (low + high) >> 1;
    const result = await probe(middle);
    if (result === null) low = middle + 1;
    else [found, high] = [result, middle];
  }
  return found;
}
