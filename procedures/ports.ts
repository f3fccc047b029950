/**
 * What every procedure needs. A procedure changes the cluster in several steps, from outside the
 * agents. It returns its result, passes its progress to `notify`, and throws a `Refusal` if it fails.
 */

export interface ProcedureClock {
  /** Monotonic milliseconds. */
  now(): number;
  sleep(ms: number): Promise<void>;
  /** Wall-clock Unix time in milliseconds. Never use it for timeouts. */
  date(): number;
}

export interface Observer<Event> {
  readonly notify: (event: Event) => void;
}

export interface PrivateFiles {
  /** Returns undefined if the file does not exist. */
  read(path: string): Promise<string | undefined>;
  /** Atomically writes a file with mode 0600. Overwrites only if `replace` is set. */
  write(path: string, text: string, how: { readonly replace: boolean }): Promise<void>;
}
