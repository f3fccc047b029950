/** A standby verifies its plain source by the certificate of the first contact. */
import assert from "node:assert/strict";
import { assertSameData } from "../../../sandbox/safety.ts";
import { followArguments, standbyAccountSql, startEmptySite } from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { stepsOf } from "../install/upgrade_steps.ts";
import { channelCa, replaceCertificate } from "../support/certificates.ts";
import { expectCommand, insertRows, shopSql, waitForFailure } from "./steps.ts";

Deno.test(
  skippable("a standby pins its source's certificate", whyMissing("faketime")),
  async (test) => {
    const step = stepsOf(test);
    await using plain = await startCluster({
      size: 1,
      bootstrap: false,
      serverLines: ["plugin_load_add = mysql_clone.so"],
    });
    await using site = await startEmptySite({ size: 1 });
    const source = plain.nodes[0]!;
    const standby = site.nodes[0]!;
    await source.sql("SET GLOBAL read_only = OFF", ...standbyAccountSql, ...shopSql);
    const follow = await followArguments(site, source.mysql);
    const disconnect = async () => {
      const sessions = await source.sql(
        "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'",
      );
      await source.sql(...sessions.map(({ id }) => `KILL ${id}`));
    };

    await step("the receiver verifies it", async () => {
      await expectCommand(site, follow, { output: /standby/ });
      assert.match(await channelCa(standby), /\.pem$/);
    });

    await step("another certificate is refused until the command is repeated", async () => {
      await replaceCertificate(source, "valid for 20 s");
      await disconnect();
      await waitForFailure(standby, /xenon cluster follow/);
      await expectCommand(site, follow, { output: /standby/ });
      await insertRows(source, 0);
      await assertSameData([source, standby]);
    });

    await step("replication continues after it has expired", async () => {
      const [{ Value: expiry } = {}] = await source.sql("SHOW STATUS LIKE 'Ssl_server_not_after'");
      await site.waitFor(() => Date.now() > Date.parse(String(expiry)) + 1_000);
      await disconnect();
      await insertRows(source, 20);
      await assertSameData([source, standby]);
      assert.equal(await channelCa(standby), "");
    });
  },
);
