/** Pages for tests: keeps what was shown, until so many were. */
import type { Pages } from "../../cmd/ports.ts";

export interface FakePages extends Pages {
  readonly shown: readonly string[];
}

export function createFakePages(count: number): FakePages {
  const shown: string[] = [];
  return {
    shown,
    show: ({ stdout, stderr }) => void shown.push(stdout + stderr),
    until: (work) => shown.length < count ? work : Promise.resolve(null),
    [Symbol.dispose]: () => {},
  };
}
