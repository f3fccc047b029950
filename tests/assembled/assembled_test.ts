/** All cases run from this file, because each test file would load and compile the agent again. */
import assert from "node:assert/strict";
import { withCluster } from "./cluster.ts";
import "./account_cases.ts";
import "./advice_cases.ts";
import "./api_cases.ts";
import "./cluster_set_cases.ts";
import "./config_cases.ts";
import "./duty_cases.ts";
import "./forced_cases.ts";
import "./forecast_cases.ts";
import "./guarantee_cases.ts";
import "./health_event_cases.ts";
import "./inheritance_cases.ts";
import "./link_cases.ts";
import "./maintenance_cases.ts";
import "./message_cases.ts";
import "./operator_cases.ts";
import "./pair_cases.ts";
import "./power_cases.ts";
import "./reading_cases.ts";
import "./replace_cases.ts";
import "./restart_cases.ts";
import "./retention_cases.ts";
import "./revert_cases.ts";
import "./start_cases.ts";
import "./state_disk_cases.ts";
import "./stored_cases.ts";
import "./switchover_cases.ts";
import "./thread_cases.ts";
import "./unlogged_cases.ts";
import "./variable_cases.ts";
import "./verification_cases.ts";
import "./version_cases.ts";
import "./watcher_cases.ts";
import "./witness_cases.ts";
import "./zone_cases.ts";

Deno.test("a failover repeats with the same logs, to the millisecond", async () => {
  const failOver = () =>
    withCluster(async ({ primary, replicas, members, writable, healthy }) => {
      primary.signalServer("SIGKILL");
      await writable(replicas);
      await healthy();
      return members.flatMap((member) =>
        member.log().replaceAll(member.host.network.directory, "").split("\n")
      );
    });
  assert.deepEqual(await failOver(), await failOver());
});
