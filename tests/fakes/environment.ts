/** An environment for tests: files from a list, and a clock that only sleeping moves. */
import type { Environment } from "../../cmd/ports.ts";

/** An environment without files in which time stands still, but for the changes and for sleeping. */
export function createFakeEnvironment(changes: Partial<Environment> = {}): Environment {
  let nowMs = 0;
  return {
    workingDirectory: "/home/op",
    executable: "/opt/xenon",
    version: "0.9.0",
    color: false,
    columns: null,
    now: () => nowMs,
    sleep: (ms) => {
      nowMs += ms;
      return Promise.resolve();
    },
    date: () => Date.UTC(2026, 6, 31, 15, 58) + nowMs,
    report: () => {},
    readSecret: (source) => Promise.resolve(source.kind === "given" ? source.text : source.kind),
    variable: () => undefined,
    readText: () => Promise.resolve(undefined),
    ...changes,
  };
}
