/** A host returns from a snapshot of its disk, and an operator follows the advice of `xenon why`. */
import { succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { waitFor } from "../../sandbox/wait.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";
import { TemporaryDirectory } from "../live/support/lab.ts";
import type { Deployment } from "./deployment.ts";
import { jobMs } from "./heavy_load.ts";

/** The revert discards the writes of this period. */
const discardedMs = 15_000;

/** `role` is that of the host between the snapshot and the revert. */
export async function revertHost(
  host: DebianHost,
  deployment: Deployment,
  role: "primary" | "replica",
): Promise<void> {
  using directory = new TemporaryDirectory();
  const snapshot = `${directory.path}/disk`;
  await host.powerOff();
  await host.disk.saveSnapshot(snapshot);
  await deployment.primary();
  await host.powerOn();
  await followAdvice(host, deployment);
  if (role === "primary") await deployment.xenon(`switchover --to ${host.id} --yes`);
  await pause(discardedMs);
  await host.powerOff();
  await host.disk.mountAgain(snapshot);
  await host.powerOn();
  await followAdvice(host, deployment);
}

/** Waits for a healthy cluster. The only command that may be needed is a rebuild of `host`. */
async function followAdvice(host: DebianHost, deployment: Deployment): Promise<void> {
  const { longLived } = deployment;
  const rebuild = await waitFor(
    async () => {
      if (succeeded(await longLived.run("xenon status --wait --timeout 5"))) return "not needed";
      return await deployment.advisedRebuild(host);
    },
    () => `the cluster is not healthy, and the advice is ${deployment.lastAdvice}`,
    jobMs,
  );
  if (rebuild !== "not needed") await host.must(rebuild);
}
