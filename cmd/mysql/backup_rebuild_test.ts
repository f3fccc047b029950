import assert from "node:assert/strict";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { createFakeCluster, guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { createFakeScreen } from "../../tests/fakes/screen.ts";
import { exitCodes } from "../exit.ts";
import type { Services } from "../ports.ts";
import { run } from "../program.ts";

const [follower = ""] = guideNodes;

/** Runs a command on a replica. `answer` is the reply to the confirmation prompt. */
async function xenon(
  line: string,
  answer?: string,
  changes: Partial<NodeStatus> = {},
  results: readonly object[] = [],
) {
  const report = { primary: "p", running: false, sameSeries: true, results };
  const status = statusOf(follower, changes);
  const cluster = createFakeCluster({
    [follower]: {
      kind: "up",
      status,
      answers: { "jobs.submit": { number: 1 }, "objects.compare": report },
    },
  });
  const questions: string[] = [];
  const ask = (question: string) => {
    questions.push(question);
    return answer === "" ? Promise.reject(new Error("Ctrl-D")) : Promise.resolve(answer ?? "");
  };
  const services = {
    openCluster: () => Promise.resolve(cluster),
    openSetup: () => Promise.resolve({ interactive: answer !== undefined, ask }),
    openScreen: () => Promise.resolve({ ...createFakeScreen(), detached: true }),
  } as unknown as Services;
  const env = createFakeEnvironment({ readText: () => Promise.resolve("[server]") });
  const { result } = await cluster.finish(run(line.split(" "), { env, services }));
  const submitted = cluster.calls.filter(({ method }) => method === "jobs.submit");
  return { ...result, questions, request: submitted[0]?.params["wish"] };
}

Deno.test("rebuildme asks for confirmation before replacing a healthy replica", async () => {
  for (const answer of ["no", "", "rebuild"]) {
    const kept = await xenon("mysql rebuildme", answer);
    assert.equal(kept.code, exitCodes.failed);
    assert.match(
      kept.stderr,
      /Nothing was changed: the rebuild of 192\.168\.0\.109:8801 was not confirmed; next/,
    );
    assert.match(
      kept.questions.join(),
      /is healthy and replicates from 192.*\. Replace its data anyway/,
    );
    assert.equal(kept.request, undefined);
  }
  assert.ok((await xenon("mysql rebuildme", "yes")).request);
});

Deno.test("rebuildme does not ask in a script, with --yes, or on an unhealthy replica", async () => {
  for (const option of ["", " --yes", " --force", " --dry-run"]) {
    const answer = option === "" ? undefined : "no";
    const { questions, request } = await xenon(`mysql rebuildme${option}`, answer);
    assert.deepEqual([questions, typeof request], [[], "object"], option);
  }
  assert.deepEqual((await xenon("mysql rebuildme", "no", { role: "INVALID" })).questions, []);
});

Deno.test("a backup directory is resolved against the command's working directory", async () => {
  const directoryOf = async (line: string, key: string) =>
    ((await xenon(line)).request as Readonly<Record<string, unknown>>)[key];
  assert.equal(await directoryOf("mysql backup --to=backup", "to"), "/home/op/backup");
  assert.equal(await directoryOf("mysql backup --to=../backup/", "to"), "/home/backup");
  assert.equal(await directoryOf("mysql restore --from=./a//b", "from"), "/home/op/a/b");
});

Deno.test("rebuildme asks before it replaces an object that the primary lacks", async () => {
  const differences = [{ key: ["app", "p"], state: "extra" }];
  const results = [{ kind: "procedure", differences, partial: false, failure: null }];
  for (const line of ["mysql rebuildme", "mysql rebuildme --force"]) {
    const { questions, request } = await xenon(line, "no", { role: "INVALID" }, results);
    assert.match(questions.join(), /only copy of the procedure app\.p/);
    assert.equal(request, undefined);
    assert.ok((await xenon(line, undefined, {}, results)).request);
    assert.ok((await xenon(`${line} --yes`, "no", {}, results)).request);
  }
});
