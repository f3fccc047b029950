/** `make test-all` sets THOROUGH=1: every variant runs, also those that take minutes and differ little. */
export const thorough = Deno.env.get("THOROUGH") === "1";

/** Between two writes during a copy. At 5 ms, writers and appliers take most of two cores from the copy. */
export const copyWriteEveryMs = 20;

/** The only reason for a skip that CI accepts. */
export const whyOnlyInAll = "not part of the gate; run: make test-all";

/** Why such a test is skipped; null when it runs. */
export const whyNotNow = thorough ? null : whyOnlyInAll;
