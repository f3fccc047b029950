/** A virtual IP that an operator added by hand stays up through the agent's start, its stop, and the adoption. */
import assert from "node:assert/strict";
import { outputOf, refusalOf, until, waitMs } from "./adoption_checks.ts";
import { createShop, sql, Writer } from "../support/existing_topology.ts";
import { hostInterface, testWithHosts } from "../support/hosts.ts";
import { HostsLab } from "../support/hosts_lab.ts";
import { type Member, mysqlPort } from "../support/hosts_member.ts";
import { assertSameData } from "../support/safety.ts";

await testWithHosts(
  "a virtual IP on the primary is adopted without a gap, and fails over",
  async () => {
    await using lab = await HostsLab.open(3, { ownDisks: false, formed: false });
    const [db1, primary, db3] = lab.nodes;
    assert.ok(db1 !== undefined && primary !== undefined && db3 !== undefined);
    const ip = async ({ host }: Member, ...words: string[]) =>
      outputOf(await host.run(["ip", "-oneline", "addr", ...words], { deadlineMs: waitMs }));
    const vip = [`${lab.address}/24`, "dev", hostInterface, "label", `${hostInterface}:1`];
    const start = async (node: typeof primary) => {
      await node.startAgent();
      await until("the agent starts", async () => (await node.status())?.mysql.state === "ALIVE");
    };
    const add = () => db3.xenon(["cluster", "add", `${db1.id},${primary.id}`], waitMs);
    await sql(primary, "SET GLOBAL read_only = OFF");
    await createShop(primary);
    await ip(db1, "add", ...vip);
    await Promise.all(lab.nodes.map(start));
    assert.match(refusalOf(await add()), new RegExp(`${lab.address} is on ${db1.id}`));
    await ip(db1, "del", ...vip);
    await ip(primary, "add", ...vip);
    await using writer = await Writer.start({ host: lab.address, port: mysqlPort });

    primary.signalAgent("SIGTERM");
    await primary.agentGone();
    await start(primary);
    assert.match(await ip(primary, "show", "to", lab.address), /\/24 .*valid_lft forever/);
    outputOf(await add());
    await until("the address is a lease", async () => {
      return /^[^\n]*\/32 .*valid_lft \d+sec[^\n]*\n$/.test(
        await ip(primary, "show", "to", lab.address),
      );
    });
    assert.ok(await lab.whole(waitMs));
    assert.deepEqual((await writer.stop()).errors, []);

    await primary.signalServer("SIGKILL");
    const next = await lab.leader(waitMs, primary);
    assert.deepEqual([await next.host.has(lab.address), await primary.host.has(lab.address)], [
      true,
      false,
    ]);
    assert.ok(await lab.whole(waitMs));
    await assertSameData([next, ...lab.nodes]);
  },
);
