import assert from "node:assert/strict";
import { parseConfig } from "../config/config.ts";
import type { Config } from "../config/config_shape.ts";
import { checkConfigMode, loadSecrets, readSecretFile, rotationWarnings } from "./secrets.ts";
import { PasswordCache } from "./password_cache.ts";
import { PasswordRing } from "../../mysql/client/password_ring.ts";

Deno.test("an unfinished rotation is a warning that names the command", () => {
  const passwords = {
    admin: new PasswordRing(["old", "new"]),
    replication: new PasswordRing(["only"]),
  };
  const warnings = rotationWarnings({ passwords });
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /run "xenon mysql rotate admin"$/);
});

Deno.test("readSecretFile() reads the first line of a private file", async () => {
  await withFile("correct horse\nmore\n", 0o600, async (path) => {
    assert.equal((await readSecretFile(path, "k")).reveal(), "correct horse");
  });
  await withFile("no end of line", 0o400, async (path) => {
    assert.equal((await readSecretFile(path, "k")).reveal(), "no end of line");
  });
});

Deno.test("readSecretFile() reads a file saved by Notepad", async () => {
  await withFile("\ufeffcorrect horse\r\nmore\r\n", 0o600, async (path) => {
    assert.equal((await readSecretFile(path, "k")).reveal(), "correct horse");
  });
});

Deno.test("readSecretFile() refuses a file that others can read and names the fix", async () => {
  for (const mode of [0o640, 0o604, 0o644, 0o620]) {
    await withFile("hunter2\n", mode, async (path) => {
      await assert.rejects(readSecretFile(path, "rpc.secret-file"), (error: Error) => {
        assert.match(
          error.message,
          /^Cannot use rpc.secret-file ".*": others can read it \(mode 06/,
        );
        assert.ok(error.message.endsWith(`run chmod 600 ${path}`));
        assert.ok(!error.message.includes("hunter2"));
        return true;
      });
    });
  }
});

Deno.test("readSecretFile() refuses directories and empty, huge and missing files", async () => {
  await withFile("\nsecond", 0o600, async (path) => {
    await assert.rejects(readSecretFile(path, "k"), /its first line is empty/);
    await assert.rejects(
      readSecretFile(`${path}.absent`, "k"),
      /^Error: Cannot use k ".*absent": it does not exist$/,
    );
    await assert.rejects(readSecretFile("/", "k"), /it is not a regular file|Is a directory/);
  });
  await withFile("x".repeat(5000), 0o600, async (path) => {
    await assert.rejects(readSecretFile(path, "k"), /the limit is 4\.0 KB/);
  });
});

Deno.test("loadSecrets() names every invalid file in one error", async () => {
  await withFile("short\n", 0o600, async (path) => {
    const config = configOf(`
[mysql]
passwd-file = "/absent/one"
[replication]
passwd-file = "/absent/two"
[rpc]
secret-file = ${JSON.stringify(path)}
`);
    await assert.rejects(loadSecrets(config), (error: Error) => {
      assert.match(error.message, /mysql.passwd-file "\/absent\/one"/);
      assert.match(error.message, /replication.passwd-file "\/absent\/two"/);
      assert.match(error.message, /the secret has 5 characters, but needs at least 16/);
      return true;
    });
  });
});

Deno.test("loadSecrets() takes passwords from the configuration or from files", async () => {
  await withFile("0123456789abcdef\n", 0o600, async (path) => {
    const text = `
[mysql]
passwd = "inline"
[replication]
passwd-file = ${JSON.stringify(path)}
[rpc]
secret-file = ${JSON.stringify(path)}
`;
    const secrets = await loadSecrets(configOf(text));
    assert.equal(secrets.mysqlPassword.reveal(), "inline");
    assert.equal(secrets.replicationPassword.reveal(), "0123456789abcdef");
    assert.equal(secrets.rpcSecret?.reveal(), "0123456789abcdef");
  });
});

Deno.test("checkConfigMode() warns of passwords in a file that others can read", async () => {
  const inline = configOf('[mysql]\npasswd = "hunter2"\n');
  await withFile("", 0o644, async (path) => {
    assert.match(await checkConfigMode(path, inline) ?? "", /others can read it; run chmod 600/);
    assert.equal(await checkConfigMode(path, configOf("#")), null);
  });
  await withFile("", 0o600, async (path) => {
    assert.equal(await checkConfigMode(path, inline), null);
  });
});

function configOf(text: string): Config {
  const result = parseConfig(text);
  assert.ok(result.kind === "config", JSON.stringify(result));
  return result.config;
}

async function withFile(
  text: string | Uint8Array,
  mode: number,
  test: (path: string) => Promise<void>,
): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "xenon-secrets-" });
  try {
    const path = `${directory}/secret`;
    await (typeof text === "string" ? Deno.writeTextFile(path, text) : Deno.writeFile(path, text));
    await Deno.chmod(path, mode);
    await test(path);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("the password is reloaded after its file is written, and an invalid file is ignored", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-password-" });
  const config = `${directory}/xenon.toml`;
  const file = `${directory}/mysql.passwd`;
  const lines: string[] = [];
  try {
    Deno.writeTextFileSync(config, `[mysql]\npasswd-file = "${file}"\n`);
    Deno.writeTextFileSync(file, "first\n", { mode: 0o600 });
    const log = { write: (_: unknown, message: string) => void lines.push(message) };
    const password = new PasswordCache(config, new PasswordRing(["first"]), log);
    await password.renew();
    assert.equal(await password.renew(), false, "nobody wrote anything");

    Deno.writeTextFileSync(file, "second one\n");
    assert.equal(await password.renew(), true);
    assert.equal(password.secret.reveal(), "second one");

    Deno.utimeSync(file, 1, 1);
    assert.equal(await password.renew(), true, "touched: it shall be tried again");

    Deno.chmodSync(file, 0o644);
    Deno.writeTextFileSync(file, "third\n");
    assert.deepEqual([await password.renew(), await password.renew()], [false, false]);
    assert.equal(password.secret.reveal(), "second one");
    assert.match(
      lines.join("\n"),
      /^Cannot reload the MySQL password: .*chmod 600 [^\n]*$/,
    );

    Deno.writeTextFileSync(config, '[mysql]\npasswd = "in the file"\n');
    assert.equal(await password.renew(), true);
    assert.equal(password.secret.reveal(), "in the file");
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
});
