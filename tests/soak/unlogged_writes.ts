/** An operator loads rows with sql_log_bin = 0, and follows the advice of `xenon why`. */
import { assertSafe } from "../../sandbox/safety.ts";
import { waitFor } from "../../sandbox/wait.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";
import { sequence } from "../lab/profile/full_binlog.ts";
import type { Deployment } from "./deployment.ts";
import { jobMs } from "./heavy_load.ts";

export const unloggedTable = "xenon_demo.imported";
export const unloggedSchema = `CREATE TABLE ${unloggedTable} (id BINARY(16) PRIMARY KEY)`;

export async function writeUnlogged(primary: DebianHost, deployment: Deployment): Promise<void> {
  const checksum = (host: DebianHost) => host.must(`mysql -Ne 'CHECKSUM TABLE ${unloggedTable}'`);
  await primary.sql(
    "SET sql_log_bin = 0",
    `INSERT INTO ${unloggedTable} SELECT RANDOM_BYTES(16) FROM ${sequence(2)}`,
  );
  await deployment.waitForWarning(primary, "unlogged_writes");
  for (const host of deployment.members.filter((member) => member !== primary)) {
    await host.must(
      await waitFor(() => deployment.advisedRebuild(host), `${host.name} gets no advice`, jobMs),
    );
    assertSafe(
      await checksum(host) === await checksum(primary),
      `${host.name} lacks the unlogged rows after its rebuild`,
    );
  }
  await deployment.xenon("backup now");
}
