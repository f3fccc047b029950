import assert from "node:assert/strict";
import fc from "fast-check";
import {
  type AccountPlan,
  type AccountRequest,
  normalPrivileges,
  parsePrivileges,
  planAccount,
} from "./users.ts";

const free = { exists: false, isOwn: (user: string) => ["root", "repl"].includes(user) } as const;
const taken = { ...free, exists: true } as const;
const everything = { kind: "everything" } as const;

function creation(
  change: Partial<AccountRequest & { readonly kind: "create" }> = {},
): AccountRequest {
  return {
    kind: "create",
    user: "app",
    host: "%",
    password: "secret word",
    requireX509: false,
    grants: everything,
    ...change,
  };
}

function some(database: string, table: string, privileges: readonly string[] = ["SELECT"]) {
  return { grants: { kind: "some", database, table, privileges } } as const;
}

function sqlOf(plan: AccountPlan): readonly string[] {
  if (plan.kind === "refuse") throw new Error(`refused: ${plan.reason}`);
  return [plan.first, ...plan.rest].map(({ sql }) => sql);
}

const made: readonly (readonly [AccountRequest, readonly string[]])[] = [
  [creation(), [
    "CREATE USER 'app'@'%' IDENTIFIED BY 'secret word'",
    "GRANT ALL ON *.* TO 'app'@'%' WITH GRANT OPTION",
  ]],
  [creation({ requireX509: true, password: "" }), [
    "CREATE USER 'app'@'%' IDENTIFIED BY '' REQUIRE X509",
    "GRANT ALL ON *.* TO 'app'@'%' WITH GRANT OPTION",
  ]],
  [creation({ user: "o'b`r\"i\\en", host: "10.0.0.%", ...some("a`b", "*") }), [
    "CREATE USER 'o''b`r\"i\\\\en'@'10.0.0.%' IDENTIFIED BY 'secret word'",
    "GRANT SELECT ON `a``b`.* TO 'o''b`r\"i\\\\en'@'10.0.0.%'",
  ]],
  [creation(some("db", "t.x", ["SELECT", "INSERT"])), [
    "CREATE USER 'app'@'%' IDENTIFIED BY 'secret word'",
    "GRANT SELECT, INSERT ON `db`.`t.x` TO 'app'@'%'",
  ]],
];

for (const [request, wanted] of made) {
  Deno.test(`planAccount() writes ${wanted.join("; ")}`, () => {
    assert.deepEqual(sqlOf(planAccount(request, free)), wanted);
  });
}

function scopesOf(database: string, databases: readonly string[] = [], partialRevokes = false) {
  const server = { databases, partialRevokes, sharingHosts: [] };
  return sqlOf(planAccount(creation(some(database, "*")), { ...free, server })).slice(1)
    .map((sql) => sql.replace(/^GRANT (.*) ON `(.*)`\.\* TO .*/, "$1 $2"));
}

Deno.test("a pattern is masked first where it matches one of MySQL's databases", () => {
  assert.deepEqual(scopesOf("my_ql"), ["LOCK TABLES mysql", "SELECT my_ql"]);
  assert.deepEqual(scopesOf("%%YS"), ["LOCK TABLES sys", "SELECT %YS"]);
  for (const name of ["my\\_ql", "my.ql", "my_app", "mysql", "performance_schema"]) {
    assert.deepEqual(scopesOf(name), [`SELECT ${name}`]);
  }
});

Deno.test("existing databases are also granted by name, unless that would match MySQL's", () => {
  const databases = ["information_schema", "mysql", "my\\sql", "%", "shop"];
  assert.deepEqual(scopesOf("*", databases).slice(4), ["SELECT _%", "SELECT shop"]);
  const many = Array.from({ length: 201 }, (_, index) => `tenant${index}`);
  assert.deepEqual(scopesOf("*", many).slice(4), ["SELECT _%"]);
  for (const databases of [["mysql"], many]) {
    assert.throws(() => scopesOf("*", databases, true), /partial_revokes is ON.*--database/);
  }
});

Deno.test("planAccount() changes and drops an account that exists", () => {
  const name = { user: "app", host: "%" };
  assert.deepEqual(sqlOf(planAccount({ kind: "password", ...name, password: "it's" }, taken)), [
    "ALTER USER 'app'@'%' IDENTIFIED BY 'it''s'",
  ]);
  assert.deepEqual(sqlOf(planAccount({ kind: "drop", ...name }, taken)), ["DROP USER 'app'@'%'"]);
});

Deno.test("a statement with a password is secret, and its description omits the password", () => {
  for (const request of [creation(), { ...creation(), kind: "password" } as AccountRequest]) {
    const plan = planAccount(request, { ...free, exists: request.kind === "password" });
    assert.ok(plan.kind === "run" && plan.first.secret);
    assert.ok(!JSON.stringify({ ...plan, first: plan.first.what }).includes("secret word"));
  }
});

const refused: readonly (readonly [string, AccountRequest, RegExp])[] = [
  ["an empty name", creation({ user: "" }), /catch other users' logins/],
  ["the agent's account", creation({ user: "root", host: "10.%" }), /cluster itself logs in/],
  ["the replicas' account", { kind: "drop", user: "repl", host: "%" }, /cluster itself logs in/],
  ["an account of the server", creation({ user: "mysql.sys" }), /reserved by MySQL/],
  ["a long name", creation({ user: "ä".repeat(33) }), /33 characters; the maximum is 32/],
  ["an emoji", creation({ user: "app🙂" }), /beyond U\+FFFF/],
  ["an empty host", creation({ host: "" }), /"%" is any host/],
  ["a non-ASCII host", creation({ host: "höst" }), /not a valid name, address or pattern/],
  ["a NUL", creation({ user: "a\0b" }), /control character/],
  ["an empty password", creation({ password: "" }), /password is empty/],
  ["a long password", creation({ password: "x".repeat(80) }), /80 bytes.* only 79/],
  ["a table of no database", creation(some("*", "t")), /name the database/],
  ["an empty database", creation(some("", "*")), /"\*" is all/],
  ["a global privilege", creation(some("db", "*", ["PROCESS"])), /PROCESS cannot .* one database/],
  ["a wide privilege", creation(some("db", "t", ["EVENT"])), /EVENT cannot .* one table/],
  ["a made-up privilege", creation(some("db", "*", ["ALL, X"])), /unknown privileges/],
  ["no privilege", creation(some("db", "*", [])), /no privilege is named/],
];

for (const [name, request, reason] of refused) {
  Deno.test(`planAccount() refuses ${name}`, () => {
    const plan = planAccount(request, { ...free, exists: request.kind !== "create" });
    assert.ok(plan.kind === "refuse", "it must be refused");
    assert.match(plan.reason, reason);
  });
}

Deno.test("planAccount() refuses to create an existing account or change a missing one", () => {
  const again = planAccount(creation(), taken);
  assert.deepEqual(again, { kind: "refuse", reason: 'the account "app"@"%" already exists' });
  const gone = planAccount({ kind: "drop", user: "app", host: "h" }, free);
  assert.deepEqual(gone, { kind: "refuse", reason: 'there is no account "app"@"h"' });
});

Deno.test("parsePrivileges() accepts known privileges in any case, and a trailing comma", () => {
  const scope = { database: "*", table: "*" };
  assert.deepEqual(parsePrivileges("select, Create  View,SELECT,", scope), [
    "SELECT",
    "CREATE VIEW",
  ]);
  assert.deepEqual(parsePrivileges(normalPrivileges.join(","), scope), normalPrivileges);
  for (const wrong of ["", "ALL", "SUPER", "SELECT ON *.*", "SELECT;DROP", "SELECT,,INSERT"]) {
    assert.throws(() => parsePrivileges(wrong, scope), SyntaxError, wrong);
  }
});

Deno.test("no name or password can escape its quotes", () => {
  const nasty = fc.string({ unit: fc.constantFrom(..."ab'\"\\`%_@;-# é"), minLength: 1 });
  const host = fc.string({ unit: fc.constantFrom(..."a1.%_'\"\\`"), minLength: 1 });
  let accepted = 0;
  fc.assert(
    fc.property(nasty, host, nasty, (user, where, password) => {
      const request = creation({ user, host: where, password, ...some(user, "*") });
      const plan = planAccount(request, free);
      if (plan.kind === "refuse") return;
      accepted++;
      const literal = "'(?:[^'\\\\]|''|\\\\\\\\)*'";
      const create = new RegExp(
        `^CREATE USER ${literal}@${literal} IDENTIFIED BY ${literal}$`,
        "u",
      );
      assert.match(plan.first.sql, create);
      const name = "`(?:[^`]|``)+`";
      assert.match(
        plan.rest.at(-1)?.sql ?? "",
        new RegExp(`^GRANT SELECT ON ${name}\\.\\* TO ${literal}@${literal}$`, "u"),
      );
    }),
    { numRuns: 1_000 },
  );
  assert.ok(accepted >= 500, `only ${accepted} of 1000 inputs were accepted`);
});

Deno.test("the account of restore --copy is exempt from the password policy, unlike an operator's", () => {
  const isExempt = (user: string) => {
    const plan = planAccount(
      {
        kind: "create",
        user,
        host: "%",
        password: "p",
        requireX509: false,
        grants: { kind: "everything" },
      },
      { exists: false, isOwn: () => false },
    );
    return plan.kind === "run" && plan.first.sql.includes("PASSWORD EXPIRE NEVER");
  };
  assert.deepEqual(["xenon_copy_0123456789abcdef", "app"].map(isExempt), [true, false]);
});
