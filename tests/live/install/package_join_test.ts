/** `xenon join` beyond the manual's examples: mistakes, interruptions and lost files. */
import assert from "node:assert/strict";
import { skippable } from "../../programs.ts";
import { naming } from "../support/reports.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";

type Hosts = readonly [DebianHost, DebianHost, DebianHost];

Deno.test(
  skippable("hosts join despite mistakes and interruptions", whyNoDebianHosts()),
  async (test) => {
    await using hosts = await DebianHosts.open(3);
    await Promise.all(hosts.all.map((host) => host.must("dpkg -i xenon_*.deb")));
    const steps = {
      "other data stays until it is discarded, and a killed join continues": (members: Hosts) =>
        inviteAndJoin(members, hosts.network.virtual.four),
      "a repeated command does only what is missing": repeat,
      "a host is replaced at its address without the CA key, and commits stay semi-sync": replace,
      "a witness joins a cluster without TLS": addWitness,
      "an idle member joins, and stays idle if its join is killed": addIdle,
    };
    for (const [name, step] of Object.entries(steps)) {
      if (
        await test.step(name, () => step([hosts.host(1), hosts.host(2), hosts.host(3)]))
      ) continue;
      const logs = hosts.all.map((host) => host.must("hostname; journalctl -u xenon -o cat -n 40"));
      assert.fail((await Promise.all(logs)).join("\n"));
    }
  },
);

/** The first server has data and an account with a password for the agent. */
async function inviteAndJoin([first, second, third]: Hosts, vip: string): Promise<void> {
  await first.must(`(umask 077; echo of-the-agent >password)
    mysql -e "CREATE USER ha@localhost IDENTIFIED BY 'of-the-agent';
      GRANT ALL ON *.* TO ha@localhost WITH GRANT OPTION"`);
  const tokens = await first.must(`xenon init --invite ${second.address},${third.address} \\
      --vip ${vip}/24 --mysql-admin ha --mysql-passwd-file password
    mysql -e "CREATE DATABASE shop; CREATE TABLE shop.t (id SERIAL)"
    xenon invite ${first.address}:1 --for 1s >&2
    systemctl restart xenon`);
  const [forSecond, forThird] = tokens.split("\n");
  await third.refuses(
    `echo ${forSecond} | xenon join`,
    naming(second.address, third.address, "xenon invite"),
  );

  await second.must(`mysql -e "SET sql_log_bin = 0; CREATE DATABASE other"`);
  await second.refuses(`echo ${forSecond} | xenon join`, /next: .*xenon join --discard-data/);
  await second.must("mysql other -e 'DO 1'; test $(systemctl is-active xenon) = inactive");
  await second.refuses(
    `echo ${forSecond} | xenon join --config again/xenon.toml`,
    /already been used/,
  );
  assert.match(await first.must("xenon audit -o json --timeout 60"), /already been used/);
  const output = await second.must("xenon join --discard-data 2>&1");
  assert.match(output, /is ready/);
  assert.ok(output.split("\n").length <= 10, output);

  await killDuringCopy(third, `echo ${forThird} | xenon join`);
  await third.refuses("xenon join", /xenon join --yes/);
  assert.match(await third.must("xenon join --yes"), /is a member/);
  assert.equal(JSON.parse(await third.must("xenon jobs list -o json --timeout 60")).jobs.length, 1);
  await third.must("xenon doctor --timeout 60 >&2");
  // These hosts have a newer iproute2 than those of the other virtual IP tests.
  await third.must(`xenon status --wait --timeout 60; bash -c ': </dev/tcp/${vip}/3306'`);
}

async function killDuringCopy(host: DebianHost, join: string): Promise<void> {
  await host.must(`: >output; ${join} >output 2>&1 &
    until grep -q 'Copying data' output; do kill -0 $! || { cat output >&2; exit 1; }; sleep 0.2; done
    kill -KILL $!`);
}

async function repeat([first, second, third]: Hosts): Promise<void> {
  const json = async (host: DebianHost, line: string) =>
    JSON.parse(await host.must(`${line} -o json`));
  const init = `xenon init --invite ${second.address},${third.address}`;
  assert.deepEqual(await json(first, init), { changed: false, tokens: [] });
  assert.equal((await json(second, "xenon join")).changed, false);
  await second.refuses(
    `xenon join --replace ${third.address}`,
    /next: .*--replace.*xenon cluster remove/,
  );

  for (const host of [first, second]) await host.must("rm /etc/xenon/tls/ca.key");
  await second.must("systemctl disable xenon");
  await second.refuses("xenon doctor --timeout 60 >&2", /enable xenon.*xenon tls share/s);
  assert.equal((await json(second, "xenon join")).changed, true);
  assert.equal(await second.must("systemctl is-enabled xenon"), "enabled");
}

/** Leaves an empty server with unsuitable settings, and no agent. */
async function reinstall(host: DebianHost): Promise<void> {
  await host.must(`systemctl disable --now xenon; systemctl stop mysql
    rm -r /etc/xenon /var/lib/xenon /var/lib/mysql/* /etc/mysql/mysql.conf.d/zz-xenon.cnf
    mysqld --initialize-insecure --user=mysql
    printf '[mysqld]\\ngtid_mode = OFF\\nserver_id = 1\\n' >/etc/mysql/conf.d/old.cnf
    systemctl start mysql`);
}

async function replace([first, second, third]: Hosts): Promise<void> {
  await reinstall(third);
  // Each write records whether semi-sync was on.
  await first.must(`mysql shop -e "CREATE TABLE writes (id SERIAL, waits BOOL);
    CREATE EVENT writer ON SCHEDULE EVERY 1 SECOND
      DO INSERT INTO writes (waits) VALUES (@@rpl_semi_sync_source_enabled)"`);
  const keyless = await second.must(`xenon invite ${third.address}`);
  await third.refuses(`echo ${keyless} | xenon join`, /has no certificate/);
  const token = await second.must(`xenon invite ${third.address} --new-ca`);
  await third.refuses(`echo ${token} | xenon join`, /next: .*xenon join --replace/);
  for (const result of [/is a member(\.|$)/, /nothing was changed/]) {
    assert.match(await third.must(`xenon join --replace ${third.address}`), result);
  }
  await first.must(
    `mysql shop -e "DROP EVENT writer"; xenon status --wait --timeout 300; xenon tls status --timeout 60`,
  );
  assert.equal(await third.must(`mysql shop -Ne "SELECT MIN(waits) FROM writes"`), "1");
  const checksum = `mysql shop -Ne "CHECKSUM TABLE writes"`;
  for (const host of [second, third]) {
    assert.equal(await host.must(checksum), await first.must(checksum));
  }
}

async function addWitness([first, , third]: Hosts): Promise<void> {
  await first.must("xenon tls disable --timeout 60");
  await third.must("systemctl stop xenon mysql; rm -r /etc/xenon /var/lib/xenon");
  const token = await first.must(`xenon invite ${third.address}`);
  await third.must(`(umask 077; echo ${token} >token)
    xenon join --token-file token --witness --replace ${third.address}
    test ! -e /etc/xenon/tls`);
  assert.match(await first.must("xenon status --wait --timeout 300 -o json"), /WITNESS/);
}

async function addIdle([first, second, third]: Hosts): Promise<void> {
  await second.refuses("xenon join --idle", /next: .*xenon cluster addidle/);
  await reinstall(third);
  const join = `echo ${await first.must(`xenon invite ${third.address}`)} | xenon join --idle`;
  await third.refuses(
    `${join} --replace ${third.address}`,
    /next: .*xenon cluster remove/,
  );
  await first.must(`xenon cluster remove ${third.address} --wait --timeout 60`);

  await killDuringCopy(third, "xenon join");
  await third.must("xenon join");
  assert.equal(JSON.parse(await third.must("xenon join --idle -o json")).changed, false);
  await first.refuses(`xenon cluster add ${third.address}`, /super-idle/);
  await first.must(`xenon switchover --to ${second.address} --timeout 60`);
  const gtids = await second.must(
    `mysql shop -Nre "INSERT INTO t VALUES (7); SELECT @@gtid_executed"`,
  );
  const read = `DO WAIT_FOR_EXECUTED_GTID_SET('${gtids}', 60);
    SELECT id, @@super_read_only, @@rpl_semi_sync_replica_enabled FROM t`;
  assert.equal(await third.must(`mysql shop -Ne "${read}"`), "7\t1\t0");
  assert.equal(JSON.parse(await third.must("xenon raft status --timeout 60")).state, "IDLE");
  await first.must("xenon status --wait --timeout 300");
}
