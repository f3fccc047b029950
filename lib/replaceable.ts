/**
 * Lets tests/fakes/hosts/ take the place of a function that does I/O through a `node:` module.
 * Unlike those of `Deno`, the functions of such a module cannot be replaced.
 */
export function replaceable<Args extends unknown[], Result>(real: (...args: Args) => Result) {
  let current = real;
  return Object.assign((...args: Args) => current(...args), {
    replace(fake: typeof real): Disposable {
      current = fake;
      return { [Symbol.dispose]: () => void (current = real) };
    },
  });
}
