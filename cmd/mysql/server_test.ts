import assert from "node:assert/strict";
import { type CallResult, errorResult, type RpcRequest } from "../../agent/transport/rpc/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { contextOf, runLine } from "../../tests/fakes/commands.ts";
import { exitCodes } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { startOrStopServer } from "./server.ts";

const local = "192.168.0.109:8801";

/** An agent that returns these responses in order and then repeats the last. */
function agent(...answers: readonly (CallResult | unknown)[]) {
  const calls: RpcRequest[] = [];
  const cluster: Cluster = {
    local,
    call(_endpoint, question) {
      const answer = answers[Math.min(calls.length, answers.length - 1)];
      calls.push(question);
      const shaped = answer as CallResult;
      return Promise.resolve(
        shaped !== null && "failed" in shaped ? shaped : { ok: answer },
      );
    },
  };
  return { cluster, calls };
}

function page(...messages: readonly string[]) {
  return { run: { id: "r", seen: messages.length, messages } };
}

Deno.test("the steps are printed, and then the result", async () => {
  const said: string[] = [];
  const report = (line: string) => said.push(line);
  const steps = ["Starting mysqld", "mysqld has not answered for 5 s: unknown"];
  const { cluster } = agent(page(), page(...steps), { message: "mysqld runs" });
  const { code, stdout } = await startOrStopServer(contextOf(cluster, { report }), "start", {});
  assert.deepEqual([code, stdout, said], [exitCodes.ok, "mysqld runs\n", steps]);
});

Deno.test("a start that fails shows the error log's lines above the reason", async () => {
  const { cluster } = agent(
    errorResult("refused", "mysqld ended; the last lines are:\n[ERROR] a\n[ERROR] b"),
  );
  await assert.rejects(startOrStopServer(contextOf(cluster), "start", {}), (error) => {
    assert.ok(error instanceof Refusal);
    assert.equal(
      error.message,
      "Cannot start mysqld: mysqld ended; the last lines are shown above",
    );
    assert.deepEqual(error.details, ["[ERROR] a", "[ERROR] b"]);
    return true;
  });
});

Deno.test("a start is followed for hours, unless it has a timeout", async () => {
  const start = (limit: { timeoutMs?: number }) => {
    const { cluster, calls } = agent(page(), page(), page(), { message: "runs" });
    const context = contextOf(cluster, { now: () => calls.length * 3_600_000 });
    return startOrStopServer({ ...context, ...limit }, "start", {});
  };
  assert.equal((await start({})).stdout, "runs\n");
  await assert.rejects(
    start({ timeoutMs: 1_000 }),
    /Timed out waiting for the start of mysqld, which continues/,
  );
});

Deno.test("no response, a rejection and a malformed response are distinguished", async () => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [{ failed: { kind: "unreachable", message: "connection refused" } }, /Cannot reach the agent/],
    [errorResult("refused", "a witness has no"), /Cannot start mysqld: a witness has no/],
    [null, /Cannot read the result of mysql\.start/],
  ];
  for (const [answer, reason] of cases) {
    const { cluster } = agent(page(), answer);
    await assert.rejects(startOrStopServer(contextOf(cluster), "start", {}), reason);
  }
});

Deno.test("kill and sysvar print what the agent did, or why not", async () => {
  const did = agent({ sentences: ["mysqld 7 is killed; the monitor starts it again"] });
  const killed = await runLine("mysql kill", contextOf(did.cluster));
  assert.equal(killed.stdout, "mysqld 7 is killed; the monitor starts it again\n");
  const refusing = agent(errorResult("refused", "the agent alone decides read_only"));
  assert.match(
    (await runLine("mysql sysvar read_only=0", contextOf(refusing.cluster))).stderr,
    /Cannot set global variables: the agent alone decides read_only/,
  );
});
