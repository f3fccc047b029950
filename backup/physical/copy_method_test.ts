import assert from "node:assert/strict";
import {
  chooseMethod,
  type CopyControl,
  type CopyMethod,
  type CopyRequest,
  DonorUnreachable,
  NotSetUp,
} from "./copy_method.ts";
import { type Copying, EarlyCopy, untilReady } from "./early_copy.ts";

const request: CopyRequest = {
  donor: { id: "b:1", mysql: { host: "b", port: 3306 }, version: "8.0.36", dataBytes: null },
  target: "/data/copy",
  workDirectory: "/data/work",
  owner: { uid: 1, gid: 1 },
  limits: { parallel: 1, iopsMax: 1, useMemory: "1GB" },
};
const copied = { gtids: null, bytes: 7 };
const never = new Promise<void>(() => {});

function follower(lines: string[] = [], signal = new AbortController().signal): CopyControl {
  return { report: (line) => void lines.push(line), progress: () => {}, signal };
}

Deno.test("an early copy waits for the donor, and follow() receives its last message", async () => {
  const ready = Promise.withResolvers<void>();
  const copying: Copying = async ({ donorReady }, { report, signal }) => {
    report("first");
    report("waiting");
    await untilReady(donorReady, signal);
    report("copying");
    return copied;
  };
  const early = new EarlyCopy(copying);
  const { signal } = new AbortController();
  early.begin(request, { donorReady: ready.promise, signal });
  const lines: string[] = [];
  const following = early.follow(request, follower(lines));
  assert.deepEqual(lines, ["waiting"]);
  ready.resolve();
  assert.equal(await following, copied);
  assert.deepEqual(lines, ["waiting", "copying"]);
});

Deno.test("follow() starts a copy that has not started", async () => {
  const early = new EarlyCopy(async ({ donorReady }) => {
    await donorReady;
    return copied;
  });
  assert.equal(await early.follow(request, follower()), copied);
});

Deno.test("follow() reports an earlier failure", async () => {
  const early = new EarlyCopy(() => Promise.reject(new Error("no way to b:1")));
  const { signal } = new AbortController();
  early.begin(request, { donorReady: never, signal }).catch(() => {});
  await new Promise((resolve) => setImmediate(resolve));
  await assert.rejects(early.follow(request, follower()), /no way to b:1/);
});

Deno.test("end() waits for cleanup, and does nothing if no copy started", async () => {
  let cleaned = false;
  const early = new EarlyCopy(async ({ donorReady }, { signal }) => {
    try {
      await untilReady(donorReady, signal);
    } finally {
      await new Promise((resolve) => setImmediate(resolve));
      cleaned = true;
    }
    return copied;
  });
  await new EarlyCopy(() => Promise.resolve(copied)).end();
  const { signal } = new AbortController();
  early.begin(request, { donorReady: never, signal });
  await early.end();
  assert.equal(cleaned, true);
});

Deno.test("a cancel aborts the copy, even before it starts", async () => {
  for (const when of ["before", "after"]) {
    const cancel = new AbortController();
    if (when === "before") cancel.abort(new Error("canceled"));
    const early = new EarlyCopy(async ({ donorReady }, { signal }) => {
      await untilReady(donorReady, signal);
      return copied;
    });
    const running = early.begin(request, { donorReady: never, signal: cancel.signal });
    cancel.abort(new Error("canceled"));
    await assert.rejects(running, /canceled/, when);
  }
});

Deno.test("an unreachable donor is the only problem, unless another method works", async () => {
  const methods = [{ name: "clone" }, { name: "xtrabackup" }] as CopyMethod[];
  const choose = (problems: string[]) =>
    chooseMethod(
      methods,
      "auto",
      ({ name }) =>
        name === "clone" ? Promise.reject(new DonorUnreachable("port")) : Promise.resolve(problems),
    );
  assert.deepEqual(await choose(["no tool", "no ssh"]), { method: null, problems: ["port"] });
  assert.equal((await choose([])).method?.name, "xtrabackup");
});

Deno.test("a method that nobody has set up is reported only on request", async () => {
  const methods = [{ name: "clone" }, { name: "xtrabackup" }] as CopyMethod[];
  const problemsOf = ({ name }: CopyMethod) =>
    name === "clone" ? Promise.resolve(["table"]) : Promise.reject(new NotSetUp("no tool"));
  assert.deepEqual((await chooseMethod(methods, "auto", problemsOf)).problems, ["clone: table"]);
  const { problems } = await chooseMethod(methods, "xtrabackup", problemsOf);
  assert.deepEqual(problems, ["xtrabackup: no tool"]);
});
