/** The manual's adoption of existing servers, and the replacement of one; see manual_jobs.ts. */
import assert from "node:assert/strict";
import { workloadSchema } from "../../../sandbox/workload.ts";
import { skippable } from "../../programs.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import type { Operator } from "./manual.ts";
import { account, mysqlPids, reboot, replace, runJobs, type Site } from "./manual_jobs.ts";

Deno.test(
  skippable("the manual adopts servers and replaces one", whyNoDebianHosts()),
  async (test) => {
    await using hosts = await DebianHosts.open(4);
    await startReplication(hosts);
    await runJobs(test, hosts, [
      { name: "adopt", run: adopt, commandsMax: 8, undisturbed: true },
      { name: "replace the first host", run: replace, commandsMax: 3 },
      { name: "reboot every host", run: reboot },
    ]);
  },
);

async function adopt({ members }: Site, operator: Operator): Promise<void> {
  const before = await mysqlPids(members);
  await operator.follow("adopt.md", "Adopt existing replication", members);
  assert.deepEqual(await mysqlPids(members), before);
}

/** Asynchronous replication from the first host to the next two, without xenon. */
async function startReplication(hosts: DebianHosts): Promise<void> {
  const source = hosts.host(1);
  await Promise.all([1, 2, 3].map((number) =>
    hosts.host(number).must(
      `printf '%s\\n' '[mysqld]' server_id=${number} 'bind-address=*' gtid_mode=ON \\
        enforce_gtid_consistency=ON >/etc/mysql/mysql.conf.d/replication.cnf
      systemctl restart mysql`,
    )
  ));
  await source.sql(
    "CREATE USER replica IDENTIFIED BY 'of-the-replicas'",
    "GRANT REPLICATION SLAVE ON *.* TO replica",
    ...workloadSchema(account),
  );
  for (const replica of hosts.all.slice(1, 3)) {
    await replica.sql(
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${source.address}', SOURCE_USER = 'replica',
        SOURCE_PASSWORD = 'of-the-replicas', SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
      "START REPLICA",
      "SET PERSIST read_only = ON",
    );
  }
}
