/** The manual's recovery of a lost cluster; see manual_jobs.ts. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import { succeeded } from "../../../lib/process.ts";
import { skippable } from "../../programs.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import type { Operator } from "./manual.ts";
import {
  install,
  primaryOf,
  recoverCluster,
  runJobs,
  setUpBackups,
  type Site,
} from "./manual_jobs.ts";

Deno.test(skippable("the manual recovers a lost cluster", whyNoDebianHosts()), async (test) => {
  await using hosts = await DebianHosts.open(6);
  await runJobs(test, hosts, [
    { name: "install", run: install },
    { name: "set up backups", run: setUpBackups, undisturbed: true },
    { name: "change settings", run: changeSettings, undisturbed: true },
    { name: "recover a lost cluster", run: recoverCluster, commandsMax: 10 },
    { name: "back up the recovered cluster", run: continueBackups, undisturbed: true },
  ]);
});

async function changeSettings({ hosts }: Site, operator: Operator): Promise<void> {
  await operator.type(hosts.host(1), "xenon cluster set max_connections=321 time_zone=+09:00");
  await operator.type(hosts.host(1), "xenon config set repository.keep-days 90 --cluster");
}

async function continueBackups({ hosts, members }: Site): Promise<void> {
  const last = hosts.host(6);
  const list = await last.must("xenon cluster set");
  for (const entry of [/max_connections.*321/, /time_zone.*09:00/]) assert.match(list, entry);
  for (const host of members) {
    assert.match(await host.must("grep keep-days /etc/xenon/xenon.toml"), /90/);
    const [row] = await host.sql("SELECT @@max_connections AS most, @@GLOBAL.time_zone AS zone");
    assert.deepEqual({ ...row }, { most: "321", zone: "+09:00" });
  }
  await (await primaryOf(members)).sql("CREATE DATABASE recovered");
  await waitFor(async () => {
    const found = await last.run(
      "xenon backup find --text recovered; grep '\"history\":2' /backup/xenon/catalog/backups/*",
    );
    return succeeded(found) && /--before/.test(found.stdoutTail);
  });
}
