/** Avoids repeating the work of a poll whose inputs have not changed. */

/**
 * Wraps a pure function, and returns its last result again while the arguments are identical.
 * Neither they nor the result may be modified.
 */
export function cacheLast<Args extends readonly unknown[], Result>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  let last: { readonly args: Args; readonly result: Result } | undefined;
  return (...args) => {
    if (last?.args.length !== args.length || last.args.some((value, at) => value !== args[at])) {
      last = { args, result: compute(...args) };
    }
    return last.result;
  };
}
