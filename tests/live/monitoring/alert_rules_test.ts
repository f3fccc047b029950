/** The shipped alert rules, evaluated by Prometheus's own tool. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { skippable, whyMissing } from "../../programs.ts";

const directory = new URL("../../../packaging/prometheus", import.meta.url).pathname;

Deno.test({
  ...skippable(
    "promtool accepts the alerts, and each fires when it should",
    whyMissing("promtool", "prometheus"),
  ),
  async fn() {
    for (const args of ["check rules xenon.rules.yml", "test rules xenon.rules.test.yml"]) {
      const result = await run(["promtool", ...args.split(" ")], {
        deadlineMs: 120_000,
        directory,
      });
      assert.ok(succeeded(result), `${describeResult(result)}\n${result.stdoutTail}`);
    }
  },
});
