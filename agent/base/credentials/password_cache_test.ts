import assert from "node:assert/strict";
import { Secret } from "../config/secret.ts";
import { PasswordCache } from "./password_cache.ts";

Deno.test("the password is reloaded after its file is written, and an invalid file is ignored", async () => {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-password-" });
  const [config, file] = [`${directory}/xenon.toml`, `${directory}/mysql.passwd`];
  const lines: string[] = [];
  try {
    Deno.writeTextFileSync(config, `[mysql]\npasswd-file = "${file}"\n`);
    Deno.writeTextFileSync(file, "first\n", { mode: 0o600 });
    const log = { write: (_: unknown, sentence: string) => void lines.push(sentence) };
    const password = new PasswordCache(config, new Secret("first"), log);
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
