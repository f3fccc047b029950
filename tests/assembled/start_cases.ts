/** Option files with which a unit would start MySQL writable, and stops that it must respect. */
import assert from "node:assert/strict";
import { clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

function addOptions({ mysql: { paths } }: Member, ...lines: string[]): void {
  Deno.writeTextFileSync(paths.defaultsFile, `${lines.join("\n")}\n`, { append: true });
}

clusterTest("start_unsafe: a later file turns the read-only start off", async (cluster) => {
  const { replica, advised } = cluster;
  const later = replica.writeFile("later.cnf", "[mysqld]\nsuper_read_only = OFF\n", 0o644);
  addOptions(replica, "persisted_globals_load = OFF", `!include ${later}`);
  const { message } = await advised(replica, "start_unsafe");
  assert.match(message, /add "super_read_only = ON" .* remove other values/);
  assert.match((await replica.run("status")).stdout, /olerates 1 failure/);
  replica.writeFile("later.cnf", "[mysqld]\n");
});

clusterTest("the agent writes the options that MySQL does not persist", async ({ replica }) => {
  const directory = `${replica.host.root}/conf.d`;
  Deno.mkdirSync(directory);
  const lines = [
    "persisted_globals_load = OFF",
    "super_read_only = OFF",
    "skip_replica_start = OFF",
  ];
  addOptions(replica, ...lines, `!includedir ${directory}`);
  await waitFor(() => replica.log().includes("zz-xenon.cnf"), "the file is not written");
  const text = Deno.readTextFileSync(`${directory}/zz-xenon.cnf`);
  assert.match(text, /^skip_replica_start = ON\nsuper_read_only = ON$/m);
});

clusterTest("start_unsafe: a former primary's unit is not started writable", async (cluster) => {
  const { primary, replicas, advised, writable } = cluster;
  const script = primary.writeFile("init.sql", "DO 1;\n");
  addOptions(primary, `init_file = ${script}`);
  await cluster.healthy();
  primary.writeFile("init.sql", "SET GLOBAL read_only = OFF;\n");
  await advised(primary, "start_unsafe");
  primary.signalServer("SIGKILL");
  await writable(replicas);
  await primary.waitForStatus(({ sentence }) => sentence.includes("it would start writable"));
  assert.equal(primary.mysql.process, null);
  assert.match((await advised(primary, "start_unsafe")).message, /remove that statement/);
  primary.writeFile("init.sql", "DO 1;\n");
});

for (const role of ["primary", "replica"] as const) {
  layoutTest(
    "2+witness",
    `start_unsafe: the ${role} is started, because writes need it`,
    async (cluster) => {
      const member = cluster[role];
      addOptions(
        member,
        `init_file = ${member.writeFile("init.sql", "SET GLOBAL read_only = OFF;\n")}`,
      );
      await cluster.advised(member, "start_unsafe");
      if (role === "replica") await cluster.primary.xenon("cluster pause");
      member.signalServer("SIGKILL");
      await member.waitForStatus(() => member.mysql.process === null);
      await member.waitForStatus(() => member.mysql.process !== null);
      await cluster.write();
      member.writeFile("init.sql", "DO 1;\n");
      if (role === "replica") await cluster.primary.xenon("cluster resume");
    },
  );
}

for (const role of ["primary", "replica"] as const) {
  clusterTest(`a stop of the ${role}'s unit is not undone if the hook fails`, async (cluster) => {
    const member = cluster[role];
    member.mysql.stop();
    await cluster.advised(member, "server_stopped");
    await cluster.writable(cluster.members.filter((other) => other !== member));
    assert.equal(member.mysql.process?.pid, undefined);
    assert.match(member.log(), /without a working stop hook/);
    member.mysql.start();
    await cluster.healthy();
    const started = member.mysql.process;
    member.signalServer("SIGKILL");
    await member.waitForStatus(() => ![null, started].includes(member.mysql.process));
  });
}
