/** With THOROUGH=1 every variant runs, also those that take minutes more and differ little from the others. */
export const thorough = Deno.env.get("THOROUGH") === "1";

/** Between two writes beside a copy. At 5 ms writers and appliers take most of two cores, and the copy waits. */
export const copyWriteEveryMs = thorough ? 5 : 20;

/** Why such a test is left out; null when it runs. */
export const whyNotNow = thorough ? null : "THOROUGH=1 runs it";
