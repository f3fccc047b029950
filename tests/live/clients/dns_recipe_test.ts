/** The DNS recipe against a real server. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { DnsServer, whyNoDns, writeKey } from "../support/dns_server.ts";
import { skippable } from "../../programs.ts";

const cluster = crypto.randomUUID();

function attempt(command: readonly string[], [term, host]: [number, string], extra = {}) {
  const env = { XENON_CLUSTER: cluster, XENON_TERM: `${term}`, XENON_MYSQL_HOST: host, ...extra };
  return run(command, { deadlineMs: 30_000, env });
}

async function publishes(...args: Parameters<typeof attempt>): Promise<void> {
  const result = await attempt(...args);
  assert.ok(succeeded(result), describeResult(result));
}

async function fails(message: RegExp, ...args: Parameters<typeof attempt>): Promise<void> {
  const result = await attempt(...args);
  assert.ok(!succeeded(result));
  assert.match(result.stderrTail.trim().split("\n").at(-1) ?? "", message);
}

Deno.test({
  ...skippable("the DNS recipe", whyNoDns),
  async fn(test) {
    await using dns = new DnsServer(["db A 10.9.9.1", "db A 10.9.9.2", '*.any TXT "v=spf1 -all"']);
    await dns.start();
    const db = dns.recipe("db");

    await test.step("replaces existing records, and changes nothing when repeated", async () => {
      await publishes(db, [9, "10.0.0.1"]);
      assert.equal(await dns.lookup("db"), "10.0.0.1");
      const serial = await dns.lookup("@", "SOA");
      await publishes(db, [9, "10.0.0.1"]);
      assert.equal(await dns.lookup("@", "SOA"), serial);
    });

    await test.step("refuses an earlier term and another cluster", async () => {
      await publishes(db, [10, "10.0.0.2"]);
      await fails(/published in term 10/, db, [9, "10.0.0.1"]);
      const other = { XENON_CLUSTER: crypto.randomUUID() };
      await fails(/belongs to cluster/, db, [99, "10.0.0.1"], other);
      assert.equal(await dns.lookup("db"), "10.0.0.2");
    });

    await test.step("loses to a leader that published between its read and its update", async () => {
      // This nsupdate lets term 12 publish first, then sends the update of term 11.
      const overtake = `XENON_TERM=12 XENON_MYSQL_HOST=10.0.0.3 ${db.join(" ")} </dev/null`;
      const script = `#!/bin/bash\nPATH=\${PATH#*:}\n${overtake} && exec nsupdate "$@"\n`;
      Deno.writeTextFileSync(`${dns.directory}/nsupdate`, script, { mode: 0o755 });
      const env = { PATH: `${dns.directory}:${Deno.env.get("PATH")}` };
      await fails(/NXRRSET/, db, [11, "10.0.0.1"], env);
      assert.equal(await dns.lookup("db"), "10.0.0.3");
    });

    await test.step("publishes IPv6 addresses and host names", async () => {
      await publishes(db, [13, "fd00::1"]);
      assert.deepEqual([await dns.lookup("db"), await dns.lookup("db", "AAAA")], ["", "fd00::1"]);
      await publishes(db, [14, "ns.example.test"]);
      assert.equal(await dns.lookup("db", "CNAME"), "ns.example.test.");
      await publishes([...db, "--address", "10.0.0.4"], [15, "ns.example.test"]);
      assert.equal(await dns.lookup("db"), "10.0.0.4");
    });

    await test.step("ignores a wildcard TXT record", async () => {
      await publishes(dns.recipe("db.any"), [1, "10.0.0.5"]);
      assert.equal(await dns.lookup("db.any"), "10.0.0.5");
    });

    await test.step("explains bad options, a wrong key and a server that is down", async () => {
      const next: [number, string] = [20, "10.0.0.1"];
      await fails(/Unknown option --tll/, [...db, "--tll", "5"], next);
      await fails(/--key is missing/, db.slice(0, -2), next);
      await fails(/--name .* db\./, [...db, "--name", "db"], next);
      await fails(/"1\.1\.1\.1 x"/, [...db, "--address", "1.1.1.1 x"], next);
      writeKey(`${dns.directory}/wrong.key`);
      await fails(/NOTAUTH|BADSIG/, dns.recipe("db", `${dns.directory}/wrong.key`), next);
      await dns.stop();
      await fails(/no response/, db, next);
    });
  },
});
