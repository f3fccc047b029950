import assert from "node:assert/strict";
import { checkFiles } from "./check_files.ts";
import { replacementCharacter } from "../../../config/file_text.ts";

Deno.test("checkFiles() warns if a configured MySQL path does not exist", async () => {
  const path = Deno.makeTempFileSync({ prefix: "xenon-check-" });
  try {
    const check = async (mysql: string) => {
      const text = `[server]\nendpoint = "10.0.0.1:8801"\n[mysql]\n${mysql}`;
      return (await checkFiles({ path, text })).warnings;
    };
    const absent = 'defaults-file = "/absent/my.cnf"\nmysqld = "/absent/mysqld"\n';
    assert.deepEqual(await check(absent), [
      'mysql.defaults-file: "/absent/my.cnf" does not exist; set this key to where it is',
      'mysql.mysqld: "/absent/mysqld" does not exist; set this key to where it is',
    ]);
    const present = `defaults-file = "${path}"\nmysqld = "${path}"\n`;
    assert.deepEqual(await check(present), []);
    const service = `defaults-file = "${path}"\nmysqld = "/absent/mysqld"\nservice = "mysql"\n`;
    assert.deepEqual(await check(service), []);
  } finally {
    Deno.removeSync(path);
  }
});

Deno.test("checkFiles() warns of a space in a secret without revealing the secret", async () => {
  const path = Deno.makeTempFileSync({ prefix: "xenon-check-" });
  try {
    Deno.writeTextFileSync(path, "hunter2 hunter2\ufffd ");
    const text = `[rpc]\nsecret-file = "${path}"\n[raft]\nwitness = true\n`;
    assert.deepEqual(await checkFiles({ path, text }), {
      problems: [],
      warnings: [
        "rpc.secret-file: it has a leading, trailing or no-break space, which is significant: " +
        "remove it if it is unintended",
        `rpc.secret-file: it has ${replacementCharacter}`,
      ],
    });
  } finally {
    Deno.removeSync(path);
  }
});

Deno.test("checkFiles() refuses a password that MySQL would alter, without showing it", async () => {
  const path = Deno.makeTempFileSync({ prefix: "xenon-check-" });
  try {
    for (
      const [section, password, problem] of [
        ["replication", "hunter2🙂", /^replication\.passwd: .* beyond U\+FFFF/],
        ["mysql", `hunter2🙂${"x".repeat(100)}`, /^$/],
        ["replication", ` hunter2'"\\#ü `, /^$/],
      ] as const
    ) {
      const line = `passwd = ${JSON.stringify(password)}`;
      const text = `[server]\nendpoint = "10.0.0.1:8801"\n[${section}]\n${line}\n`;
      const found = await checkFiles({ path, text });
      assert.match(found.problems.join(), problem);
      assert.doesNotMatch(JSON.stringify(found), /hunter2/);
    }
  } finally {
    Deno.removeSync(path);
  }
});
