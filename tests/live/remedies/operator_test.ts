/** The remedies for what an operator has locked or configured in MySQL. */
import { startCluster } from "../../lab/start_cluster.ts";
import { runSteps } from "./steps.ts";
import { lockSteps } from "./lock_steps.ts";
import { settingSteps } from "./setting_steps.ts";

Deno.test("the advice undoes what an operator has done", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, { ...lockSteps, ...settingSteps });
});
