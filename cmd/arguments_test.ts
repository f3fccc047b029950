/** What command lines send to the agents, and which ones are rejected. */
import { applicationPrivileges } from "../mysql/accounts/users.ts";
import { expectCalls, expectRefusals } from "../tests/fakes/commands.ts";

Deno.test("membership commands send their nodes, and only the given options", async () => {
  await expectCalls("cluster.add", {
    "cluster add b:1,c": { nodes: ["b:1", "c:8801"] },
    "cluster add ,b:1,b:1,": { nodes: ["b:1"] },
    "cluster add [fd00::1]:8801 --alone": { nodes: ["[fd00::1]:8801"], alone: true },
    "raft add b:1": { nodes: ["b:1"] },
  });
  await expectCalls("cluster.planAdd", {
    "cluster add b:1 --dry-run --primary b:1": { nodes: ["b:1"], primary: "b:1" },
  });
  await expectCalls("cluster.remove", { "raft remove b:1": { nodes: ["b:1"] } });
  const nodes = Array.from({ length: 65 }, (_, index) => `b${index}:1`).join(",");
  await expectRefusals({ [`cluster add ${nodes}`]: /at most 64 nodes, but got 65/ });
});

Deno.test("switches, durations and times reach the agent", async () => {
  await expectCalls("node.switch", {
    "raft enablepurgebinlog": { name: "purgeBinlog", on: true },
    "raft disablepurgebinlog": { name: "purgeBinlog", on: false },
    "raft enablechecksemisync": { name: "checkSemiSync", on: true },
    "raft disablechecksemisync": { name: "checkSemiSync", on: false },
    "mysql startmonitor": { name: "monitor", on: true },
    "mysql stopmonitor": { name: "monitor", on: false },
  });
  await expectCalls("raft.disable", {
    "raft disable": {},
    "raft disable --for 30m": { forMs: 1_800_000 },
  });
  await expectCalls("mysql.hold", { "mysql hold --for 1m": { forMs: 60_000, reason: "" } });
  await expectCalls("mysql.shutdown", {
    "mysql shutdown": { force: false },
    "mysql shutdown --force": { force: true },
  });
  await expectCalls("node.log", {
    "cluster log --start-datetime 10m --stop-datetime 2026-07-31T15:58:33Z": {
      since: "2026-07-31T15:48:00.000Z",
      until: "2026-07-31T15:58:33.000Z",
    },
  });
});

Deno.test("account commands take a password from an argument, a file, standard input or a prompt", async () => {
  const app = { user: "app", host: "%" };
  const grants = { kind: "some", privileges: applicationPrivileges, database: "*", table: "*" };
  // The fake environment returns the kind of the source as the password.
  const create = { kind: "create", ...app, requireX509: false, grants, password: "prompt" };
  const some = { ...grants, privileges: ["SELECT", "INSERT"] };
  const withGrants = "mysql createuserwithgrants --user app --privs select,INSERT";
  await expectCalls("user.change", {
    "mysql createuser app % secret NO": { ...create, password: "secret" },
    "mysql createuser app % - no": { ...create, password: "stdin" },
    "mysql createuser app % NO --password-file /f": { ...create, password: "file" },
    "mysql createuser app % yes": { ...create, requireX509: true },
    "mysql createsuperuser app % NO": { ...create, grants: { kind: "everything" } },
    "mysql changepassword app % new": { kind: "password", ...app, password: "new" },
    "mysql dropuser app %": { kind: "drop", ...app },
    [withGrants]: { ...create, grants: some },
    [`${withGrants} --database shop --table t --ssl YES --host h`]: {
      ...create,
      host: "h",
      requireX509: true,
      grants: { ...some, database: "shop", table: "t" },
    },
  });
});

Deno.test("jobs are submitted with the released keys", async () => {
  const defaults = { from: null, method: "auto" };
  await expectCalls("jobs.submit", {
    "mysql rebuildme --yes": {
      kind: "rebuild",
      wish: { ...defaults, force: false, dryRun: false },
    },
    "mysql rebuildme --from=b --method clone --force --dry-run": {
      kind: "rebuild",
      wish: { from: "b:8801", method: "clone", force: true, dryRun: true },
    },
    "mysql backup --to /b": { kind: "backup", wish: { ...defaults, to: "/b" } },
    "mysql restore --from /b": { kind: "restore", wish: { from: "/b", force: false } },
  });
  await expectCalls("jobs.cancel", {
    "jobs cancel": { number: null },
    "jobs cancel 3": { number: 3 },
  });
});

Deno.test("xenon restore needs a target", async () => {
  await expectRefusals({ "restore": /one of --time.*; next: xenon help restore$/ });
});

Deno.test("xenon cluster rejects invalid arguments", async () => {
  await expectRefusals({
    "cluster statsu": /'statsu' \(Did you mean status\?\); next: xenon help cluster$/,
    "cluster status xml": /Expected "json" or no argument; next: xenon help cluster status$/,
    "cluster log --start-datetime never": /Expected a time such as "2026\/07\/31 15:58:33"/,
    "cluster mysql json": /too many arguments/,
    "cluster status json json": /too many arguments/,
    "cluster status --timeot 5": /unknown option '--timeot' \(Did you mean --timeout\?\)/,
    "cluster status --timeout abc": /Expected a number of seconds up to 86400/,
    "cluster status --timeout 0": /Expected a number of seconds/,
    "cluster status --timeout 86401": /Expected a number of seconds/,
    "cluster status -o xml": /Allowed choices are table, wide, brief, json/,
    "cluster raft --watch 0": /Expected a number of seconds from 0.2 to 3600/,
    "cluster status --watch --wait": /'--watch \[seconds\]' cannot be used with option '--wait'/,
    "cluster add": /missing required argument 'nodes'; next: xenon help cluster add$/,
    "cluster add b:": /Node "b:" is not host:port/,
    "cluster add b:0": /Node "b:0" is not host:port/,
    "cluster add b:65536": /Node "b:65536" is not host:port/,
    "cluster add fd00::1:8801": /is not host:port/,
    "cluster add b:1 c:2": /too many arguments/,
    "cluster remove": /missing required argument 'nodes'; next: xenon help cluster remove$/,
    "cluster remove b:1 c:2": /too many arguments/,
    "help cluster nothing":
      /^Unknown command "nothing" for "xenon cluster"; next: xenon help cluster$/,
    "help cluster add b:1": /^Unknown command "b:1" for "xenon cluster add"; next: /,
  });
});

Deno.test("xenon demo rejects invalid arguments", async () => {
  await expectRefusals({
    "demo --writers 0": /Expected an integer from 1 to 64/,
  });
});

Deno.test("xenon doctor rejects invalid arguments", async () => {
  await expectRefusals({
    "doctor 10.0.0.2": /too many arguments|is unknown/,
  });
});

Deno.test("xenon history rejects invalid arguments", async () => {
  await expectRefusals({
    "history show x": /Expected an integer/,
    "history show 0": /Expected an integer/,
  });
});

Deno.test("xenon jobs rejects invalid arguments", async () => {
  await expectRefusals({
    "jobs follow x": /Expected an integer/,
  });
});

Deno.test("xenon mysql rejects invalid arguments", async () => {
  await expectRefusals({
    "mysql createuser app": /missing required argument 'host'/,
    "mysql createuser app % secret": /^(?!.*secret).*Expected YES or NO/,
    "mysql createuser app % secret maybe": /^(?!.*secret).*Expected YES or NO/,
    "mysql createuser app % secret NO --password-file /f": /^(?!.*secret).*given twice/,
    "mysql createuserwithgrants --user x": /required option '--privs <list>' not specified/,
    "mysql createuserwithgrants --user x --privs ALL": /name one with --database/,
    "mysql createuserwithgrants --user x --privs SUPER": /Cannot grant "SUPER": the privileges are/,
    "mysql dropuser app": /missing required argument 'host'/,
    "mysql sysvar": /missing required argument 'statement'/,
    "mysql start now": /too many arguments/,
    "mysql rebuildme --from b:": /not host:port/,
    "mysql rebuildme --from b:1,c:1": /one node/,
    "mysql rebuildme --method tar": /auto, clone, xtrabackup/,
    "mysql backup": /--to/,
    "mysql backup --to=": /Expected a directory/,
    "mysql restore": /--from/,
  });
});

Deno.test("xenon why rejects invalid arguments", async () => {
  await expectRefusals({
    "why a:1,b:1": /Expected one node/,
    "why a:x": /is not host:port/,
  });
});
