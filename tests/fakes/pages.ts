/** Fake pages that record what is shown, up to a given number. */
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
