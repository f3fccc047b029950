import assert from "node:assert/strict";
import { runningOwner } from "../../backup/repository/ownership.ts";
import { catalog, day } from "../../tests/fakes/catalog.ts";
import { acceptedSettings } from "../../agent/operations/backup/recorded_settings.ts";
import { parseConfig } from "../../agent/config/config.ts";
import { createFakeEnvironment } from "../../tests/fakes/environment.ts";
import { exitCodes } from "../exit.ts";
import type {
  FoundServer,
  LoginResult,
  MysqlLocation,
  MysqlLogin,
  Services,
  Setup,
} from "../ports.ts";
import { digestOfCopy } from "./restored.ts";
import { run } from "../program.ts";

const addresses = [
  { interface: "lo", address: "127.0.0.1", prefix: 8, validSeconds: Infinity },
  { interface: "bond0", address: "192.168.0.109", prefix: 24, validSeconds: Infinity },
  { interface: "bond0", address: "fd00::9", prefix: 64, validSeconds: Infinity },
];

const silent: LoginResult = { kind: "unreachable", reason: "connection refused" };

interface Host {
  readonly files?: Readonly<Record<string, string>>;
  /** The answers to the prompts, in order; without them there is no terminal. */
  readonly answers?: readonly string[];
  readonly server?: FoundServer;
  /** In the option files. */
  readonly socket?: string;
  /** MySQL's response to a login; by default it is unreachable. */
  readonly welcome?: (location: MysqlLocation, login: MysqlLogin) => LoginResult;
  /** Passwords that are typed, one after the other. */
  readonly typed?: readonly string[];
  /** The owner's lease in the repository, at each time since the start of the command. */
  readonly lease?: (ms: number) => { readonly renewedAt: number; readonly durationMs?: number };
}

/** One run on a host with these files; passwords that are asked for are "s3cret". */
async function init(line: string, host: Host = {}) {
  const { files = {}, answers, server = null, welcome = () => silent } = host;
  const said: string[] = [];
  const typed = [...host.typed ?? []];
  const written: Record<string, string> = {};
  const replaced: string[] = [];
  const removed: string[] = [];
  const asked: string[] = [];
  const left = [...answers ?? []];
  const setup: Setup = {
    interactive: answers !== undefined,
    ask: (question) => {
      asked.push(question);
      return Promise.resolve(left.shift() ?? "");
    },
    addresses: () => Promise.resolve(addresses),
    writeSystemFile: () => Promise.resolve(),
    newSecret: () => "f00d".repeat(16),
    findServer: () => Promise.resolve(server),
    configuredSocket: () => Promise.resolve(host.socket ?? null),
    tryLogin: (location, login) => Promise.resolve(welcome(location, login)),
    prepareStaging: () =>
      Promise.resolve({ disabled: ["`shop`.`mail`"], hasFederated: true, accounts: [] }),
    removeFile: (path) => Promise.resolve(void removed.push(path)),
  };
  let waitedMs = 0;
  const sleep = (ms: number) => Promise.resolve(void (waitedMs += ms));
  const observer = { date: () => day + waitedMs, sleep, report() {} };
  const read = () => {
    const { renewedAt, durationMs = 30_000 } = host.lease?.(waitedMs) ?? { renewedAt: -day };
    const { cluster } = catalog({}).histories[0]!;
    return Promise.resolve(
      catalog({ leases: [{ cluster, renewedAt: day + renewedAt, durationMs }] }),
    );
  };
  const services = {
    openAuthority: () => {
      const issue = () => Promise.resolve({ cert: "certificate\n", key: "key\n" });
      return Promise.resolve({ createAuthority: issue, issueCertificate: issue });
    },
    openSetup: () => Promise.resolve(setup),
    loadRepository: () => Promise.resolve({ findRunningOwner: () => runningOwner(read, observer) }),
    writePrivate: (path: string, text: string, { replace }: { readonly replace: boolean }) => {
      written[path] = text;
      if (replace) replaced.push(path);
      return Promise.resolve();
    },
  } as unknown as Services;
  const env = createFakeEnvironment({
    readText: (path) => Promise.resolve(written[path] ?? files[path]),
    readSecret: (source) =>
      Promise.resolve(source.kind === "given" ? source.text : typed.shift() ?? "s3cret"),
    report: (message) => said.push(message),
  });
  const words = line.split(" ").filter((word) => word !== "");
  const outcome = await run(["init", ...words], { env, services });
  return { written, replaced, removed, asked, said, waitedMs, ...outcome };
}

function configOf(written: Readonly<Record<string, string>>, path = "/etc/xenon/xenon.toml") {
  const result = parseConfig(written[path] ?? "nothing was written");
  assert.ok(result.kind === "config", written[path]);
  return result.config;
}

const flags = "--address 192.168.0.109 --vip 192.168.0.11 --repluser rep --replpwd -";

Deno.test("init with radondb/xenon's options writes a valid configuration", async () => {
  const { code, stdout, stderr, written } = await init(flags);
  assert.deepEqual([code, stderr], [exitCodes.ok, ""]);
  const { server, vip, replication, rpc, raft } = configOf(written);
  assert.equal(server.id, "192.168.0.109:8801");
  assert.deepEqual(vip, {
    readAddress: "",
    readLagMsMax: 5000,
    address: "192.168.0.11",
    prefix: 24,
    interface: "bond0",
    leaseMs: 2000,
  });
  assert.equal(raft.leaderStartCommand, null, "the virtual IP needs no hook");
  assert.equal(replication.user, "rep");
  assert.equal(rpc.secretFile, "/etc/xenon/secret");
  assert.equal(written["/etc/xenon/secret"], `${"f00d".repeat(16)}\n`);
  assert.match(stdout, /xenon init --invite HOST,HOST/);
  assert.doesNotMatch(stdout + stderr, /s3cret|f00d/, "neither password nor secret is printed");
});

Deno.test("init writes a read address only if it fits the virtual IP", async () => {
  const { written } = await init(`${flags} --read-address 192.168.0.12`);
  assert.equal(configOf(written).vip?.readAddress, "192.168.0.12");
  const wrong = ["192.168.0.11", "192.168.0.109", "192.168.1.12", "192.168.0.255", "fd00::12"].map((
    address,
  ) => `${flags} --read-address ${address}`);
  for (
    const line of [...wrong, "--address 192.168.0.109 --replpwd - --read-address 192.168.0.12"]
  ) {
    const { code, written } = await init(line);
    assert.deepEqual([code === exitCodes.ok, written], [false, {}], line);
  }
});

Deno.test("init writes the standard timing unless the fast one is requested", async () => {
  const timing = async (options: string) => {
    const { raft, vip } = configOf((await init(options)).written);
    return [raft.electionMs, vip?.leaseMs];
  };
  const withoutVip = "--address 192.168.0.109 --replpwd -";
  assert.deepEqual(await timing(flags), [3000, 2000]);
  assert.deepEqual(await timing(withoutVip), [3000, undefined]);
  assert.deepEqual(await timing(`${flags} --timing fast`), [1200, 1000]);
  assert.deepEqual(await timing(`${withoutVip} --timing fast`), [1000, undefined]);
});

Deno.test("init keeps an existing secret, and refers to password files by path", async () => {
  const { written, stdout } = await init(
    "--config /x.toml --address fd00::9 --port 9 --replpwd-file /r --mysql-passwd-file /m",
    { files: { "/etc/xenon/secret": "the cluster's secret" } },
  );
  assert.deepEqual(Object.keys(written), ["/x.toml"]);
  const { server, replication, mysql, vip } = configOf(written, "/x.toml");
  assert.equal(server.id, "[fd00::9]:9");
  assert.deepEqual(replication.password, { kind: "file", path: "/r" });
  assert.deepEqual(mysql.password, { kind: "file", path: "/m" });
  assert.equal(vip, null);
  assert.match(stdout, /Using the existing secret in \/etc\/xenon\/secret/);
});

Deno.test("init writes how the server is started, and omits unset values", async () => {
  const own = "--mysqld /opt/bin/mysqld --service mysql@1 --defaults-file /opt/my.cnf";
  const { mysql } = configOf((await init(`${flags} ${own}`)).written);
  assert.deepEqual(
    [mysql.mysqldPath, mysql.service, mysql.defaultsFile],
    ["/opt/bin/mysqld", "mysql@1", "/opt/my.cnf"],
  );
  const usual = configOf((await init(flags)).written).mysql;
  assert.deepEqual([usual.service, usual.defaultsFile], [null, "/etc/mysql/my.cnf"]);
});

Deno.test("init prompts for missing values", async () => {
  const answers = ["192.168.0.109", "192.168.0.11/28", ""];
  const { code, written, asked } = await init("", { answers });
  assert.equal(code, exitCodes.ok);
  assert.equal(asked.length, 4);
  const { vip, replication, mysql } = configOf(written);
  assert.equal(vip?.prefix, 28);
  assert.equal(replication.user, "repl");
  assert.deepEqual(replication.password, { kind: "file", path: "/etc/xenon/replication.passwd" });
  assert.equal(written["/etc/xenon/replication.passwd"], "s3cret\n");
  assert.deepEqual(mysql.password, { kind: "file", path: "/etc/xenon/mysql.passwd" });
  assert.doesNotMatch(written["/etc/xenon/xenon.toml"]!, /s3cret/);
});

Deno.test("init names the missing options if there is no terminal", async () => {
  const { code, stderr, written } = await init("");
  assert.equal(code, exitCodes.usage);
  assert.match(
    stderr,
    /Cannot ask for --address IP without a terminal/,
  );
  assert.deepEqual(written, {});
});

Deno.test("init overwrites nothing without --force", async () => {
  const files = { "/etc/xenon/xenon.toml": "[server]" };
  const refused = await init(flags, { files });
  assert.equal(refused.code, exitCodes.failed);
  assert.match(refused.stderr, /xenon\.toml": the file already exists; next: .*--force/);
  assert.deepEqual(refused.written, {});
  const forced = await init(`${flags} --force`, { files });
  assert.deepEqual(forced.replaced, ["/etc/xenon/xenon.toml"], "the secret is never replaced");
});

Deno.test("init refuses an address that this host does not have, and what an agent would refuse", async () => {
  const foreign = await init("--address 10.9.9.9 --replpwd -");
  assert.match(foreign.stderr, /not an address of this host, which has .*\(bond0\)/);
  const same = await init("--address 192.168.0.109 --vip 192.168.0.109 --replpwd -");
  assert.match(same.stderr, /vip\.address: 192\.168\.0\.109 is this host's own address/);
  assert.deepEqual(same.written, {});
  const wrong = await init("--address here --replpwd -");
  assert.equal(wrong.code, exitCodes.usage);
});

Deno.test("init repeats a prompt after an invalid answer, and keeps the other answers", async () => {
  const answers = ["here", "10.9.9.9", "192.168.0.109", "192.168.0.109", "192.168.0.11", "rep"];
  const { code, written, asked, said } = await init("", { answers });
  assert.equal(code, exitCodes.ok);
  assert.equal(asked.length, answers.length + 1, "and the question about TLS");
  assert.match(
    said[0] ?? "",
    /^"here" is not an IP address: answer with an IP address of this host/,
  );
  assert.match(said[1] ?? "", /not an address of this host, which has .*\(bond0\)/);
  assert.match(said[2] ?? "", /^192\.168\.0\.109 is this host's own address/);
  const { vip, replication } = configOf(written);
  assert.deepEqual([vip?.address, replication.user], ["192.168.0.11", "rep"]);
  const stubborn = await init("", { answers: [] });
  assert.match(
    stubborn.stderr,
    /^xenon: Too many invalid answers: "" is not an IP address; next: answer .* --address/,
  );
  assert.deepEqual(stubborn.written, {});
});

const ubuntu: FoundServer = {
  pid: 812,
  socket: "/run/mysqld/mysqld.sock",
  service: "mysql",
  defaultsFile: null,
  mysqld: null,
};

Deno.test("init finds the server that runs, and root needs no password on its socket", async () => {
  const lacks = ["gtid_mode is OFF and must be ON: set gtid_mode=ON in my.cnf"];
  const welcome = ({ socket }: MysqlLocation): LoginResult =>
    socket === null ? silent : { kind: "in", lacks };
  const found = await init(flags, { server: ubuntu, welcome });
  assert.equal(found.code, exitCodes.ok);
  const { mysql } = configOf(found.written);
  assert.deepEqual([mysql.socket, mysql.service], ["/run/mysqld/mysqld.sock", "mysql"]);
  assert.match(
    found.stdout,
    /Found MySQL \(pid 812\): its socket is .*, systemd starts it as mysql/,
  );
  assert.match(
    found.stdout,
    /MySQL accepts "root" without a password\nBefore this MySQL can be a member:\n {2}- gtid_mode is OFF/,
  );
  const answers = ["192.168.0.109", "", "", "-"];
  const asked = await init("", { server: ubuntu, welcome, answers });
  assert.match(asked.asked[3] ?? "", /^systemd unit of MySQL \(empty for mysql/);
  assert.equal(configOf(asked.written).mysql.service, null);
});

Deno.test("init tries the password, and names the account that MySQL matched", async () => {
  const denied = "Access denied for user 'root'@'127.0.0.1' (using password: YES)";
  const welcome = (_place: MysqlLocation, { password }: MysqlLogin): LoginResult =>
    password === "right" ? { kind: "in", lacks: [] } : { kind: "refused", reason: denied };
  const typed = ["of the replicas", "wrong", "right"];
  const { said, written } = await init("", { answers: ["192.168.0.109"], typed, welcome });
  const seen = /MySQL rejects the agent's login as 'root'@'127\.0\.0\.1': .*--mysql-socket/;
  assert.ok(said.some((message) => seen.test(message)), said.join("\n"));
  assert.equal(written["/etc/xenon/mysql.passwd"], "right\n");
  const unattended = await init(flags, { welcome });
  assert.equal(unattended.code, exitCodes.ok);
  assert.match(unattended.stdout, seen);
  assert.match(unattended.stdout, /Set mysql\.passwd .* the password of "root"/);
});

Deno.test("init refuses MariaDB by name, and does not prompt for its password", async () => {
  const reason = '"10.11.6-MariaDB" is MariaDB, whose GTIDs are of another kind';
  const welcome = (): LoginResult => ({ kind: "unsupported", reason });
  const { code, stderr, said, written } = await init("", { answers: ["192.168.0.109"], welcome });
  assert.equal(code, exitCodes.failed);
  assert.match(stderr, /is MariaDB, .*; next: replace it with MySQL/);
  assert.ok(!said.some((message) => message.includes("the agent's account")));
  assert.deepEqual(written, {});
});

Deno.test("init says that MySQL does not answer before it asks for a password there", async () => {
  const { said } = await init("", { answers: ["192.168.0.109"] });
  const silence = said.findIndex((message) =>
    /Cannot test the MySQL login: connection refused/.test(message)
  );
  const question = said.findIndex((message) => /^Password of "root", the agent's/.test(message));
  assert.ok(silence >= 0 && silence < question, said.join("\n"));
});

Deno.test("init refuses an empty replication account name", async () => {
  const { code, stderr, written } = await init("--address 192.168.0.109 --repluser= --replpwd -");
  assert.equal(code, exitCodes.usage);
  assert.match(stderr, /--repluser.*empty/);
  assert.deepEqual(written, {});
});

Deno.test("init without a terminal does not blame the password if MySQL does not answer", async () => {
  const { stdout } = await init(flags);
  assert.match(stdout, /Cannot test the MySQL login: .*\nStart MySQL/);
  assert.doesNotMatch(stdout, /Set mysql\.passwd/);
});

Deno.test("init offers TLS on the first host, and never creates a second CA", async () => {
  const first = await init(flags, { answers: [] });
  assert.equal(configOf(first.written).tls.mode, "require");
  assert.ok("/etc/xenon/tls/ca.key" in first.written && "/etc/xenon/tls/node.key" in first.written);
  const secret = { "/etc/xenon/secret": "s" };
  const second = await init(flags, { files: { ...secret, "/etc/xenon/tls/node.pem": "c" } });
  assert.equal(configOf(second.written).tls.mode, "require");
  assert.deepEqual(Object.keys(second.written), [
    "/etc/xenon/replication.passwd",
    "/etc/xenon/xenon.toml",
  ]);
  const missing = await init(`${flags} --tls`, { files: secret });
  assert.match(
    missing.stderr,
    /xenon tls issue 192.168.0.109,192.168.0.11 on the host with the CA/,
  );
  assert.deepEqual(missing.written, {});
  for (const host of [{}, { answers: ["no"] }, { answers: [], files: secret }]) {
    assert.equal(configOf((await init(flags, host)).written).tls.mode, "off");
  }
});

Deno.test("init refuses an empty replication password, and replaces no password file", async () => {
  for (const option of ["--replpwd=", "--replpwd -"]) {
    const { code, written } = await init(`--address 192.168.0.109 ${option}`, { typed: [""] });
    assert.deepEqual([code, written], [exitCodes.usage, {}]);
  }
  const files = { "/etc/xenon/replication.passwd": "former\n" };
  const { written, replaced } = await init("", {
    answers: ["192.168.0.109"],
    typed: ["new"],
    files,
  });
  const path = "/etc/xenon/replication.passwd.2";
  assert.deepEqual(configOf(written).replication.password, { kind: "file", path });
  assert.deepEqual([written[path], replaced], ["new\n", []]);
});

Deno.test("init leaves the replication password to the agent if none is given", async () => {
  const asked = await init("", { answers: ["192.168.0.109"], typed: [""] });
  for (const { written } of [asked, await init("--address 192.168.0.109")]) {
    assert.equal(configOf(written).replication.password.kind, "inline");
    assert.equal(written["/etc/xenon/replication.passwd"], undefined);
  }
});

Deno.test("only init --no-tls allows tokens over plain HTTP", async () => {
  const isOff = async (line: string) => configOf((await init(line)).written).tls.isTurnedOff;
  assert.deepEqual([await isOff(flags), await isOff(`${flags} --no-tls`)], [false, true]);
});

Deno.test("init writes the socket of a stopped server, and what a restore has left", async () => {
  const restored = {
    gtids: "",
    login: { mysqlAdmin: "xenon_admin", mysqlPasswdFile: "/m" },
    settings: {
      "mysql.variables": "max_connections=500;time_zone=+09:00",
      "replication.user": "rep",
      "repository.url": "/backup",
      "repository.keep-days": 90,
      ...acceptedSettings({ "repository.drill-schedule": "", "publish.command": "id" }),
    },
  };
  const files = { "/etc/xenon/restored.json": JSON.stringify(restored) };
  const { written } = await init("--address 192.168.0.109 --replpwd -", { files, socket: "/s" });
  const { mysql, replication, repository } = configOf(written);
  assert.deepEqual(mysql.variables, { max_connections: "500", time_zone: "+09:00" });
  assert.deepEqual(mysql.password, { kind: "file", path: "/m" });
  assert.deepEqual([replication.user, repository.url, repository.keepDays], ["rep", "/backup", 90]);
  assert.equal(repository.drillSchedule, "");
  assert.doesNotMatch(written["/etc/xenon/xenon.toml"]!, /publish/);
  assert.match(written["/etc/xenon/xenon.toml"]!, /admin = "xenon_admin".*socket = "\/s"/s);
});

Deno.test("init takes a stopped server's socket from the option file that is named", async () => {
  for (const server of ["--mysql-port 3307", "--mysqld /opt/mysql/bin/mysqld"]) {
    const named = await init(`${flags} ${server} --defaults-file /srv/my.cnf`, { socket: "/s" });
    assert.match(named.written["/etc/xenon/xenon.toml"]!, /socket = "\/s"/);
    const unnamed = await init(`${flags} ${server}`, { socket: "/s" });
    assert.doesNotMatch(unnamed.written["/etc/xenon/xenon.toml"]!, /socket = "\/s"/);
  }
});

const afterRestore: Host = {
  welcome: () => ({ kind: "in", lacks: [] }),
  files: {
    "/etc/xenon/restored.json": JSON.stringify({
      gtids: "",
      login: { mysqlAdmin: "xenon_admin", mysqlPasswdFile: "/m" },
      settings: {
        "mysql.variables": "max_connections=500",
        "repository.url": "/backup",
        "repository.key-file": "/etc/xenon/backup.key",
        "repository.keep-days": 90,
      },
    }),
  },
};

Deno.test("init refuses to replace a cluster that is still archiving, whatever its clock", async () => {
  for (const aheadMs of [-10_000, 0, 3_600_000]) {
    const lease = (ms: number) => ({ renewedAt: aheadMs + ms - ms % 10_000 });
    for (const line of [flags, `${flags} --force`, `${flags} --invite 10.0.0.2`]) {
      const { code, stderr, written } = await init(line, { ...afterRestore, lease });
      assert.deepEqual([code, written], [1, {}]);
      assert.match(stderr, /still running.*--staging/);
    }
    assert.equal((await init(`${flags} --staging`, { ...afterRestore, lease })).code, 0);
  }
});

Deno.test("a recovery waits for 30 s at most, and needs no readable repository", async () => {
  const cases = [
    [0, () => ({ renewedAt: -31_000 })],
    [9_000, () => ({ renewedAt: -21_000 })],
    [30_000, () => ({ renewedAt: 3_600_000 })],
    [30_000, () => ({ renewedAt: 0, durationMs: 3_600_000 })],
    [0, () => assert.fail("no access")],
  ] as const;
  for (const [expectedMs, lease] of cases) {
    const { code, waitedMs, written } = await init(flags, { ...afterRestore, lease });
    assert.deepEqual([code, waitedMs, configOf(written).repository.url], [
      0,
      expectedMs,
      "/backup",
    ]);
  }
});

Deno.test("on a terminal, a recovery asks whether the original is gone", async () => {
  const refused = await init(`${flags} --no-tls`, { ...afterRestore, answers: ["no"] });
  assert.deepEqual([refused.code, refused.written], [1, {}]);
  assert.match(refused.stderr, /--staging/);
  assert.equal((await init(`${flags} --no-tls`, { ...afterRestore, answers: ["yes"] })).code, 0);
});

Deno.test("init --staging takes everything from a restore except the repository", async () => {
  const { written, said } = await init(`${flags} --staging`, afterRestore);
  assert.deepEqual(configOf(written).mysql.variables, { max_connections: "500" });
  assert.doesNotMatch(written["/etc/xenon/xenon.toml"]!, /repository|backup/);
  assert.match(said.join(), /Disabled 1 scheduled event: `shop`.`mail`.*FEDERATED/);
});

Deno.test("init --staging deletes only the unchanged copies of a restore, and names the user's files", async () => {
  const path = "/etc/xenon/restored.json";
  const copies = Object.fromEntries(
    ["/same", "/edited", "/gone"].map((copy) => [copy, digestOfCopy("a")]),
  );
  const files = {
    [path]: JSON.stringify({ ...JSON.parse(afterRestore.files![path]!), copies }),
    "/same": "a",
    "/edited": "b",
    "/etc/xenon/backup.key": "a",
  };
  const { removed, said } = await init(`${flags} --staging`, { ...afterRestore, files });
  assert.deepEqual(removed, ["/same"]);
  assert.match(said.join(), /Remove .*backup\.key/);
  assert.deepEqual((await init(flags, { ...afterRestore, files })).removed, []);
});

Deno.test("init --staging writes nothing without a restore or a running server", async () => {
  const stopped = await init(`${flags} --staging`, { ...afterRestore, welcome: () => silent });
  assert.match(stopped.stderr, /Cannot log in to MySQL/);
  const unrestored = await init(`${flags} --staging`, { ...afterRestore, files: {} });
  assert.match(unrestored.stderr, /no record of a restore/);
  assert.deepEqual([stopped.written, unrestored.written], [{}, {}]);
});

Deno.test("init --staging starts no agent on a configuration with a repository", async () => {
  const { written } = await init(flags, afterRestore);
  const host = { ...afterRestore, files: { ...afterRestore.files, ...written } };
  const { stderr } = await init("--staging --invite 10.0.0.2", host);
  assert.match(stderr, /names the repository \/backup.*--force/s);
  const forced = await init(`${flags} --staging --force`, host);
  assert.doesNotMatch(forced.written["/etc/xenon/xenon.toml"]!, /repository/);
});
