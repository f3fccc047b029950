import { skippable } from "../../programs.ts";

/** `make test-all` sets THOROUGH=1: every variant runs, also those that take minutes and differ little. */
export const thorough = Deno.env.get("THOROUGH") === "1";

/** Between two writes during a copy. At 5 ms, writers and appliers take most of two cores from the copy. */
export const copyWriteEveryMs = thorough ? 20 : 50;

/** The only reason for a skip that CI accepts. */
export const whyOnlyInAll = "not part of the gate; run: make test-all";

/** Why such a test is skipped; null when it runs. */
export const whyNotNow = thorough ? null : whyOnlyInAll;

/** A step that only `make test-all` runs. Other runs list it as skipped. */
export function thoroughStep(
  test: Deno.TestContext,
  name: string,
  fn: () => Promise<void>,
): Promise<boolean> {
  return test.step({ ...skippable(name, whyNotNow), fn });
}
