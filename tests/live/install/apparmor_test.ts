/** Every job that starts a temporary server, on a host whose kernel enforces MySQL's AppArmor profile. */
import assert from "node:assert/strict";
import { findS3Server, S3Server } from "../../lab/s3_server.ts";
import { skippable } from "../../programs.ts";
import { steps } from "./apparmor_steps.ts";
import { DebianHosts } from "./debian_hosts.ts";
import { EmulatedHost, whyNoEmulatedHost } from "./emulated_host.ts";

const { program, missing } = await findS3Server("seaweedfs");

Deno.test(
  skippable("xenon works with an enforced AppArmor profile", whyNoEmulatedHost() ?? missing),
  async (test) => {
    await using hosts = await DebianHosts.open(2);
    await using confined = await EmulatedHost.open(hosts.network.client);
    await using s3 = await S3Server.start(program, "seaweedfs", hosts.network.ownAddress);
    const members = { confined, other: hosts.host(1), witness: hosts.host(2), s3 };
    for (const [name, step] of Object.entries(steps)) {
      if (await test.step(name, () => step(members))) continue;
      assert.fail(await confined.must("journalctl -u xenon -o cat -n 40; dmesg | tail -n 20"));
    }
    const label = await confined.must("cat /proc/$(pidof mysqld)/attr/current");
    assert.equal(label, "/usr/sbin/mysqld (enforce)");
  },
);
