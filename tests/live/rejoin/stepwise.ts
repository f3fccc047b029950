/** Shared by `stepwise_agent.ts` and its test. */

/** Names the directory of both control files. */
export const stepsVariable = "XENON_STEPS";
