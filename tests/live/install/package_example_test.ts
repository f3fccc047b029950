/** config.example.toml on Debian hosts, with nothing entered but addresses. */
import assert from "node:assert/strict";
import { fillIn } from "../../fakes/example_config.ts";
import { skippable } from "../../programs.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { Operator } from "./manual.ts";
import { primaryOf } from "./manual_jobs.ts";

const built = new URL("../../../dist/xenon", import.meta.url).pathname;

Deno.test(
  skippable("the example configuration runs a cluster with a virtual IP", whyNoDebianHosts()),
  async () => {
    await using hosts = await DebianHosts.open(3, built);
    const first = hosts.host(1);
    const vip = hosts.network.virtual.four;
    const example = `${await first.must("./xenon config example")}\n`;
    for (const host of hosts.all) {
      const text = fillIn(example, {
        "server.endpoint": host.address,
        "vip.address": vip,
        "vip.interface": await host.must(`ip -o address show to ${host.address} | cut -d ' ' -f 2`),
      });
      await host.must("mkdir -p /etc/xenon");
      if (host !== first) {
        const secret = await first.must(
          "timeout 60 sh -c 'until [ -e /etc/xenon/secret ]; do sleep 0.1; done'; cat /etc/xenon/secret",
        );
        await host.must(`umask 077; echo ${secret} >/etc/xenon/secret`);
      }
      Deno.writeTextFileSync(host.systemd.path("/etc/xenon/xenon.toml"), text, { mode: 0o600 });
      assert.equal(JSON.parse(await host.must("./xenon config check -o json")).good, true);
      // doctor fails until MySQL has restarted.
      await host.run("./xenon doctor --fix --yes >&2");
      await host.must("systemctl restart mysql; systemctl enable --now xenon");
    }
    await new Operator(hosts).follow("members.md", "Bootstrap a cluster", [first]);
    const reach = `xenon status --wait --timeout 300; bash -c ': </dev/tcp/${vip}/3306'`;
    await first.must(reach);
    const primary = await primaryOf(hosts.all);
    await primary.powerOff();
    const successor = await primaryOf(hosts.all.filter((host) => host !== primary));
    await successor.must(
      `timeout 60 sh -c 'until ip address | grep -qF ${vip}/; do sleep 0.1; done'`,
    );
  },
);
