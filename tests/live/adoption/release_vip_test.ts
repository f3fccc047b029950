/** `xenon cluster release` after a switchover, with a client on the virtual IP. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import { succeeded } from "../../../lib/process.ts";
import { pause } from "../../../lib/real_clock.ts";
import { createShop, sql, Writer } from "../support/existing_topology.ts";
import { testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import { type Member, mysqlPort } from "../support/hosts_member.ts";
import { assertSameData } from "../support/safety.ts";

const waitMs = 60_000;
/** Longer than the lease of the address during a pause. */
const leasesMs = 12_000;

async function xenon(node: Member, line: string): Promise<string> {
  const result = await node.xenon(line.split(" "), waitMs);
  assert.ok(succeeded(result), `${line}: ${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}

await testWithHosts(
  "the virtual IP stays after a release, whatever happens to the agents",
  async () => {
    await using lab = await HostsLab.open(3, { ownDisks: false });
    const former = await lab.leader(waitMs);
    await createShop(former);
    await xenon(former, "cluster status --wait");
    await xenon(former, "cluster switchover");
    await xenon(former, "cluster status --wait");
    const primary = await lab.leader(waitMs, former);
    await using writer = await Writer.start({ host: lab.address, port: mysqlPort });

    assert.match(
      await xenon(former, "cluster release"),
      /keep the virtual IP[^]*until the host reboots/,
    );
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await primary.startAgent();
      assert.ok(await poll(waitMs, async () => await primary.open() || null));
      primary.signalAgent(signal);
      await primary.agentGone();
    }
    await pause(leasesMs);

    const listed = await primary.host.run(["ip", "-oneline", "addr"], { deadlineMs: waitMs });
    assert.match(listed.stdoutTail, new RegExp(`${lab.address}/.*valid_lft forever`));
    assert.deepEqual((await writer.stop()).errors, []);
    const accounts = await sql(primary, "SELECT User FROM mysql.user WHERE User LIKE 'repl%'");
    assert.deepEqual(accounts, [{ User: "repl" }]);
    await assertSameData([primary, ...lab.nodes.filter((node) => node !== primary)]);
  },
);
