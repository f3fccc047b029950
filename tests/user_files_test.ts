/** Files and input that a user supplies, given to the real program with the heap limit of its launcher. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readSecretFile } from "../agent/credentials/secrets.ts";
import { run } from "../lib/process.ts";
import { readCaFile } from "../lib/trust_store.ts";
import { program } from "./lab/checkout.ts";
import { followCaFile } from "../agent/credentials/ca_file.ts";
import { certificate } from "./fakes/mysqld/certificate.ts";

const toml = '[mysql]\npasswd = "größer"\n';
const limit = { deadlineMs: 60_000 };

async function withPath(work: (path: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir();
  try {
    await work(`${directory}/given`);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

async function assertRefused(path: string, cause: RegExp, command = ["check", "--config"]) {
  const { stdoutTail, stderrTail } = await run([...program, "config", ...command, path], limit);
  const output = stdoutTail + stderrTail;
  assert.match(output, cause);
  assert.ok(output.includes(path), output);
  assert.doesNotMatch(output, /gr..er/);
}

const refused: readonly (readonly [string, Uint8Array | string, RegExp])[] = [
  ["in Windows-1252", Buffer.from(toml, "latin1"), /line 2 is not UTF-8/],
  ["in UTF-16", Buffer.from(toml, "utf16le"), /not UTF-8/],
  ["of 50 MB", `{"a":[${"0,".repeat(25 * 2 ** 20)}0]}`, /the limit is 4\.0 MB/],
  ["of 1 MB", `{"a":[${"0,".repeat(2 ** 19)}0]}`, /the maximum is 262144/],
  ["with deep JSON", `{"log":{"level":${"[".repeat(5_000)}${"]".repeat(5_000)}}}`, /32 levels/],
  ["with a deep TOML key", `[log]\nlevel${".a".repeat(5_000)} = 1`, /32 levels/],
  ["with a deep TOML array", `[log]\nlevel = ${"[".repeat(5_000)}${"]".repeat(5_000)}`, /nested/],
];

for (const [name, content, cause] of refused) {
  Deno.test(`a configuration ${name} is refused`, () =>
    withPath(async (path) => {
      await Deno.writeFile(path, Buffer.from(content), { mode: 0o600 });
      await assertRefused(path, cause);
      if (String(content).startsWith("{")) await assertRefused(path, cause, ["convert"]);
    }));
}

Deno.test("a device and a named pipe are refused without a read", () =>
  withPath(async (path) => {
    await run(["mkfifo", "-m", "600", path], limit);
    await assertRefused(path, /not a regular file/);
    await assertRefused("/dev/zero", /not a regular file/);
    await assert.rejects(readSecretFile(path, "rpc.secret-file"), /not a regular file/);
    await assert.rejects(readCaFile(path, "webhooks.ca-file"), /not a regular file/);
  }));

Deno.test("a pipe from the shell is read, up to the limit", async () => {
  const piped = (source: string) =>
    run(["sh", "-c", `${source} | "$@" config convert /dev/stdin`, "sh", ...program], limit);
  assert.match((await piped(`echo '{"mysql":{"port":3307}}'`)).stdoutTail, /port = 3307/);
  assert.match((await piped("yes")).stderrTail, /the limit is 4\.0 MB/);
});

Deno.test("a password file is read as UTF-8, or refused without its content", () =>
  withPath(async (path) => {
    const read = async (bytes: Uint8Array) => {
      await Deno.writeFile(path, bytes, { mode: 0o600 });
      return (await readSecretFile(path, "mysql.passwd-file")).reveal();
    };
    assert.equal(await read(Buffer.from("größer\r\n")), "größer");
    assert.equal(await read(Buffer.from("\ufeffgrößer")), "größer");
    const message = `Cannot use mysql.passwd-file "${path}": line 1 is not UTF-8 text`;
    await assert.rejects(read(Buffer.from("größer", "latin1")), { message });
    await assert.rejects(read(Buffer.from("\ufeffgrößer", "utf16le")), { message });
    await assert.rejects(read(Buffer.from("secret", "utf16le")), { message });
  }));

Deno.test("a CA file that is no longer UTF-8 leaves the previous CA in use, with one warning", () =>
  withPath(async (path) => {
    const first = { mode: "VERIFY_CA", ca: "previous" } as const;
    const warnings: string[] = [];
    const next = followCaFile(first, path, { write: (_, message) => warnings.push(message) });
    await Deno.writeFile(path, Buffer.from("-----BEGIN CERTIFICATE-----", "utf16le"));
    assert.deepEqual([next(), next()], [first, first]);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? "", /not UTF-8/);
  }));

Deno.test("a password on standard input is refused unless it is UTF-8", () =>
  withPath(async (path) => {
    await Deno.writeTextFile(path, '[server]\nendpoint = "127.0.0.1:1"\n');
    const script = String.raw`printf 'gr\366\337er\n' | "$@"`;
    const command = ["--config", path, "mysql", "createuser", "app", "%", "-", "NO"];
    const { stderrTail } = await run(["sh", "-c", script, "sh", ...program, ...command], limit);
    assert.match(stderrTail, /The password on standard input is not UTF-8/);
  }));

Deno.test("a CA file that MySQL has generated ends with a NUL, and is read", async () => {
  const path = Deno.makeTempFileSync();
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.removeSync(path));
  Deno.writeTextFileSync(path, `${certificate}\0`);
  assert.equal((await readCaFile(path, "ssl-ca")).length, 1);
});
