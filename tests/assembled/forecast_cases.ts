/** The status warns if a rebuild would be refused. */
import assert from "node:assert/strict";
import { pause, pollFor } from "../../lib/real_clock.ts";
import { clusterTest } from "./cluster.ts";

clusterTest("the status names a missing clone library until it is back", async (cluster) => {
  const { primary, replica, replicas } = cluster;
  const until = async (isMet: (printed: string) => boolean) => {
    const status = async () => (await primary.xenon("status")).replaceAll(/\s+/g, " ");
    const polling = { everyMs: 10_000, limitMs: 60_000 };
    assert.ok(await pollFor(polling, async () => isMet(await status()) || null), await status());
  };
  const libraries = replicas.map(({ host }) => `${host.root}/mysql_clone.so`);
  for (const library of libraries) Deno.removeSync(library);
  await until((printed) => /Warning: no member could be rebuilt.*mysql_clone\.so/.test(printed));
  await primary.xenon("status --wait");
  for (const library of libraries) Deno.writeTextFileSync(library, "");
  await until((printed) => !printed.includes("Warning"));

  // A dead member is no obstacle to its own replacement.
  await replica.xenon("mysql stop");
  await pause(45_000);
  assert.doesNotMatch((await primary.run("status")).stdout, /could (not )?be rebuilt/);
  await replica.xenon("mysql start");
});

clusterTest("a warning about rebuilds ends within seconds of its cause", async (cluster) => {
  const { replica, other } = cluster;
  const library = `${replica.host.root}/mysql_clone.so`;
  const endsSoon = async () => {
    Deno.writeTextFileSync(library, "");
    await pause(6_000);
    assert.equal((await replica.status())?.backup.rebuildProblems, undefined);
  };
  const appears = () => {
    Deno.removeSync(library);
    return replica.waitForStatus(({ backup }) => backup.rebuildProblems);
  };
  await appears();
  await endsSoon();

  await appears();
  const rebuild = other.run("mysql rebuildme --yes");
  await other.waitForStatus(({ backup }) => backup.state !== "NONE");
  await endsSoon();
  assert.notEqual((await other.status())?.backup.state, "NONE");
  await other.xenon("jobs cancel");
  await rebuild;
});
