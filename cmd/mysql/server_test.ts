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

function page(state: string, ...messages: readonly string[]) {
  return { number: 1, state, sentences: messages };
}

Deno.test("each step is printed once, and the last one is the result", async () => {
  const said: string[] = [];
  const report = (line: string) => said.push(line);
  const { cluster, calls } = agent(
    page("running"),
    page("running", "Starting mysqld"),
    page("running", "Starting mysqld", "mysqld has not answered for 5 s: unknown"),
    page("done", "Starting mysqld", "mysqld has not answered for 5 s: unknown", "mysqld runs"),
  );
  const { code, stdout } = await startOrStopServer(contextOf(cluster, { report }), "start", {});
  assert.deepEqual([code, stdout], [exitCodes.ok, "mysqld runs\n"]);
  assert.deepEqual(said, ["Starting mysqld", "mysqld has not answered for 5 s: unknown"]);
  assert.deepEqual(calls.map(({ method }) => method), [
    "mysql.start",
    "mysql.work",
    "mysql.work",
    "mysql.work",
  ]);
});

Deno.test("a start that fails shows the error log's lines above the reason", async () => {
  const { cluster } = agent(
    page("failed", "mysqld ended; the last lines are:\n[ERROR] a\n[ERROR] b"),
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

Deno.test("a start is followed for hours, also after the agent has dropped its first messages", async () => {
  const { cluster } = agent(
    page("running", "1", "2"),
    page("running", "2", "3"),
    page("done", "3", "runs"),
  );
  const said: string[] = [];
  const env = { report: (line: string) => said.push(line), now: () => said.length * 3_600_000 };
  const { stdout } = await startOrStopServer(contextOf(cluster, env), "start", {});
  assert.deepEqual([...said, stdout], ["1", "2", "3", "runs\n"]);
});

Deno.test("a start that exceeds the timeout continues in the agent", async () => {
  const { cluster, calls } = agent(page("running", "Stopping mysqld 7"));
  const waiting = startOrStopServer({ ...contextOf(cluster), timeoutMs: 1_000 }, "shutdown", {
    force: true,
  });
  await assert.rejects(waiting, /Timed out waiting for the shutdown of mysqld, which continues/);
  const [stop, poll] = calls.filter(({ method }) => method.startsWith("mysql."));
  assert.deepEqual([stop?.params, poll?.params], [{ force: true }, {}]);
});

Deno.test("a restarted agent, no response, a rejection and a malformed response are distinguished", async () => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [{ ...page("running"), number: 2 }, /The result of the start is unknown/],
    [{ failed: { kind: "unreachable", message: "connection refused" } }, /Cannot reach the agent/],
    [errorResult("refused", "a witness has no"), /Cannot start mysqld: a witness has no/],
    [{ state: "maybe" }, /Cannot read the result of mysql\.work/],
    [null, /Cannot read the result of mysql\.work/],
  ];
  for (const [answer, reason] of cases) {
    const { cluster } = agent(page("running"), answer);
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
