/**
 * The ARM64 build on an x86-64 machine. qemu-user runs its runtime and program as the agent of a
 * real, native MySQL. It is too slow for the deadlines of `cluster add`, and for failovers.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { program, v8Flags } from "../../lab/checkout.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { LabServer, TemporaryDirectory } from "../support/lab.ts";

const root = new URL("../../../", import.meta.url).pathname;
const libraries = "/usr/aarch64-linux-gnu";
const stepMs = 1_200_000;

function whyNot(): string | null {
  if (Deno.build.arch !== "x86_64") return "the other tests run on ARM64 here";
  const hasLibraries = existsSync(`${libraries}/lib/libgcc_s.so.1`);
  return whyMissing("qemu-aarch64", "qemu-user") ?? whyMissing("rpmbuild", "rpm") ??
    (hasLibraries
      ? null
      : "ARM64 libraries are missing; run: apt-get install libgcc-s1-arm64-cross");
}

async function must(...command: readonly string[]): Promise<string> {
  const result = await run(command, { deadlineMs: stepMs, directory: root });
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
  return result.stdoutTail.trim();
}

Deno.test(skippable("the ARM64 build runs under qemu-user", whyNot()), async (test) => {
  using directory = new TemporaryDirectory();
  const { path } = directory;
  await must("make", "packages", "CPU=arm64");
  unpack(`${root}dist/xenon-arm64`, path);

  await test.step("both packages are for ARM64, with the runtime of the single file", async () => {
    const deb = `${root}dist/xenon-arm64.deb`;
    const rpm = `${root}dist/xenon-arm64.rpm`;
    assert.equal(await must("dpkg-deb", "--field", deb, "Architecture"), "arm64");
    await must("dpkg-deb", "--extract", deb, `${path}/deb`);
    await must("cmp", `${path}/deno`, `${path}/deb/usr/lib/xenon/deno`);
    const [sum = ""] = (await must("sha256sum", `${path}/deno`)).split(" ");
    const listed = await must("rpm", "-qp", "--qf", "%{ARCH}[ %{FILEDIGESTS}]", rpm);
    assert.match(listed, new RegExp(`^aarch64 .*${sum}`));
    assert.ok(Deno.readTextFileSync(`${root}dist/xenon-arm64.cdx.json`).includes(sum));
  });

  // With binfmt_misc, this machine runs ARM64 programs itself.
  const isRunnable = succeeded(await run([`${path}/deno`, "--version"], { deadlineMs: stepMs }));
  const reason = isRunnable ? "this machine runs ARM64 programs" : null;
  await test.step({
    ...skippable("the file names the CPU that it needs", reason),
    async fn() {
      const env = { XENON_HOME: `${path}/cache` };
      const result = await run([`${root}dist/xenon-arm64`, "version"], { deadlineMs: stepMs, env });
      assert.match(result.stderrTail, /^xenon: .*aarch64.*x86_64/);
    },
  });

  await test.step("its agent polls a server, and answers a native command", () => monitor(path));
});

/** Does what the launcher does, whose runtime cannot start here. */
function unpack(file: string, directory: string): void {
  const bytes = Deno.readFileSync(file);
  const launcher = new TextDecoder().decode(bytes.subarray(0, 8_192));
  const sizeOf = (part: string) => Number(new RegExp(`${part}_size=(\\d+)`).exec(launcher)?.[1]);
  const runtimeAt = bytes.length - sizeOf("runtime");
  const bundle = bytes.subarray(runtimeAt - sizeOf("program"), runtimeAt);
  Deno.writeFileSync(`${directory}/xenon.js`, gunzipSync(bundle));
  Deno.writeFileSync(`${directory}/deno`, gunzipSync(bytes.subarray(runtimeAt)), { mode: 0o755 });
}

async function monitor(directory: string): Promise<void> {
  await using server = await LabServer.start();
  const { socket, port, rootPassword } = server.sandbox;
  const id = `127.0.0.1:${findFreePorts(1)[0]}`;
  const config = `${directory}/xenon.toml`;
  Deno.writeTextFileSync(`${directory}/secret`, crypto.randomUUID(), { mode: 0o600 });
  const settings = `server.endpoint = "${id}"
    raft = { meta-datadir = "${directory}/state", heartbeat-timeout = "3s", election-timeout = "60s" }
    rpc = { secret-file = "${directory}/secret", request-timeout = "30s" }
    replication.passwd = "of-the-replicas"
    [mysql]
    socket = "${socket}"
    port = ${port}
    passwd = "${rootPassword}"
    ping-timeout = "30s"
    statement-timeout = "60s"`;
  Deno.writeTextFileSync(config, settings, { mode: 0o600 });
  const deno = [`${directory}/deno`, "run", "--no-config", "-A", v8Flags, `${directory}/xenon.js`];
  await using agent = new Deno.Command("qemu-aarch64", {
    args: ["-L", libraries, ...deno, "agent", "--config", config],
    env: { DENO_DIR: `${directory}/code` },
  }).spawn();
  let hasExited = false;
  agent.status.then(() => hasExited = true);
  const xenon = [...program, "--config", config, "--timeout", "600"];
  const seesServer = async () => {
    assert.ok(!hasExited, "the agent has exited");
    const metrics = await fetch(`http://${id}/metrics`).then((reply) => reply.text(), () => "");
    return /^xenon_mysql_health\S*"alive"\S* 1$/m.test(metrics);
  };
  await waitFor(seesServer, "the agent does not find its server", stepMs);
  assert.equal(JSON.parse(await must(...xenon, "mysql", "status")).mysql_working, true);
  agent.kill("SIGTERM");
  assert.equal((await agent.status).code, 0);
}
