import assert from "node:assert/strict";
import { createFakeCluster, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../tests/fakes/environment.ts";
import { type SetupPorts, startFirstBackup, waitUntilListed } from "./repository_setup.ts";

const [, , local = ""] = guideNodes;

Deno.test("the setup says once what it waits for", async () => {
  const said: string[] = [];
  const { call } = createFakeCluster({ [local]: { kind: "up", status: statusOf(local) } });
  const ports: SetupPorts = {
    ...{ cluster: { local, call }, clock: createFakeEnvironment() },
    ...{ deadlineMs: 1_000, queryMs: 1_000, waitMs: 10_000 },
    report: (line) => void said.push(line),
    confirm: () => Promise.resolve(),
    storeKey: () => Promise.resolve(),
    removeMarker: () => Promise.resolve(),
  };
  await assert.rejects(startFirstBackup(ports), /has not started/);
  await waitUntilListed(ports);
  assert.deepEqual(said, [
    "Waiting for the first backup to start: the primary has not opened the repository",
    "Waiting for the status to show the backup",
  ]);
});
