/** The manual's staging cluster, beside a production cluster under writes; see manual_jobs.ts. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { skippable } from "../../programs.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import type { Operator } from "./manual.ts";
import { install, primaryOf, runJobs, setUpBackups, type Site } from "./manual_jobs.ts";

Deno.test(skippable("the manual makes a staging cluster", whyNoDebianHosts()), async (test) => {
  await using hosts = await DebianHosts.open(6);
  await runJobs(test, hosts, [
    { name: "install", run: install },
    { name: "set up backups", run: setUpBackups, undisturbed: true },
    { name: "make a staging cluster", run: makeStaging, undisturbed: true },
  ]);
});

async function makeStaging({ hosts, members }: Site, operator: Operator): Promise<void> {
  const production = await primaryOf(members);
  await production.sql(
    "CREATE EVENT xenon_demo.mail ON SCHEDULE EVERY 1 DAY DO DO 1",
    "CREATE DATABASE latest",
  );
  await waitFor(async () =>
    /--before/.test(await production.must("xenon backup find --text latest"))
  );
  Deno.copyFileSync(
    production.systemd.path("/etc/xenon/backup.key"),
    hosts.host(4).systemd.path("/root/backup.key"),
  );
  const listLeases = () => production.must("ls /backup/xenon/catalog/leases");
  const leases = await listLeases();
  const staging = hosts.all.slice(3);
  operator.firstHost = 4;
  for (const heading of ["Restore the data", "Make a cluster", "Remove production's key"]) {
    await operator.follow("staging.md", heading, staging);
  }
  const primary = await primaryOf(staging);
  await primary.must("xenon cluster status --wait --timeout 300");
  await primary.sql("DROP DATABASE latest");
  await assertSameData(staging);
  for (const host of staging) {
    assert.doesNotMatch(await host.must("cat /etc/xenon/xenon.toml"), /\/backup\/xenon/);
    const [event] = await host.sql("SELECT STATUS AS status FROM information_schema.EVENTS");
    assert.equal(event?.["status"], "DISABLED");
  }
  assert.equal(await listLeases(), leases);
  await production.sql("USE latest");
}
