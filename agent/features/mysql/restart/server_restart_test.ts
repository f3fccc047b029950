import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import { guideNodes, statusOf } from "../../../../tests/fakes/cluster.ts";
import type { RestartSteps } from "../../context.ts";
import { restartIfUnusable, type ServerRestartOptions } from "./server_restart.ts";
import { encodeKeys } from "../../../schemas/released_keys.ts";

Deno.test("an automatic restart ends even if the server still refuses logins", async () => {
  const clock = new FakeClock();
  const [self = ""] = guideNodes;
  const gaveUp: boolean[] = [];
  const start = async (givesUp = () => false) => {
    gaveUp.push(givesUp());
    await clock.advance(120_000);
    gaveUp.push(givesUp());
  };
  const restartServer = (_: unknown, steps: RestartSteps) =>
    steps({ stop: () => Promise.resolve(), start });
  const call = (id: string, { method }: { readonly method: string }) =>
    Promise.resolve({ ok: method === "jobs.list" ? { jobs: [] } : encodeKeys(statusOf(id)) });
  const rejection = { reason: "logins fail", names: ["sql_mode"], mayReplicate: false };
  await restartIfUnusable({
    self,
    clock,
    cluster: { local: self, call },
    log: { write() {} },
    recordEvent() {},
    node: () => ({ restartServer }),
    appliedVariables: { rejectStart: () => Promise.resolve(rejection) },
  } as unknown as ServerRestartOptions);
  assert.deepEqual(gaveUp, [false, true]);
});
