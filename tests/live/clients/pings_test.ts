/** The rules that hold pings in a switchover, with real servers, kernels and TLS. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Readable, type Writable } from "node:stream";
import { type Connection, type ConnectionOptions, createConnection } from "mysql2/promise";
import { PingHold } from "../../../agent/features/routing/clients/ping_hold.ts";
import {
  clientsOf,
  holdCommand,
  parseWaiting,
  peersCommand,
  removeCommand,
  waitingCommand,
} from "../../../agent/features/routing/clients/ping_rules.ts";
import { run } from "../../../lib/process.ts";
import { createClock, pause, stopwatch } from "../../../lib/real_clock.ts";
import { busySessionIds, listClientSessions } from "../../../mysql/operations/client_sessions.ts";
import { assertSafe } from "../../../sandbox/safety.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { must } from "../../lab/hosts/cleanup.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort, type NamespaceNode } from "../../lab/hosts/namespace_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { editConfig } from "../remedies/steps.ts";
import { testWithHosts } from "../support/hosts.ts";
import { haproxyOnClient, holdsPings, limit, switchOver } from "./client_steps.ts";

const ping = Buffer.from([1, 0, 0, 0, 0x0e]);
const data = Buffer.concat([Buffer.alloc(40_000, "x"), ping]);
const blobs = "xenon_demo.blobs";
const tls = { ssl: { rejectUnauthorized: false } };
/** The server's cipher for TLS 1.2, or its whole choice of versions. */
const transports = {
  "plain text": null,
  "TLS 1.2 with AES-GCM": "ECDHE-RSA-AES128-GCM-SHA256",
  "TLS 1.2 with ChaCha20": "ECDHE-RSA-CHACHA20-POLY1305",
  "TLS 1.3": "TLSv1.3",
} as const;

await testWithHosts("a switchover holds the pings of applications", async (test) => {
  await using cluster = await startCluster({
    hosts: "namespace",
    serverLines: ["local_infile=ON"],
    edit: (config) => `${config}[clients]\nkeep-users = ["exporter"]\ndrain-timeout = 2000\n`,
  });
  const primary = await cluster.waitHealthy();
  await primary.sql(`CREATE TABLE ${blobs} (id SERIAL, body MEDIUMBLOB)`);
  await primary.sql(`CREATE USER exporter IDENTIFIED BY '${cluster.account.password}'`);
  for (const [name, setting] of Object.entries(transports)) {
    await offerTls(primary, setting);
    const options = setting === null ? {} : tls;
    await test.step(`${name}: only the ping is held`, async () => {
      await holdsOnlyPings(cluster, options);
      await holdsOnlyPings(cluster, { ...options, compress: true });
    });
    await test.step(`${name}: data that looks like a ping arrives`, () =>
      passesLookalikes(cluster, options));
  }
  await offerTls(primary, null);
  await test.step("IPv6 clients and host names are recognized", () => findsAddresses(cluster));
  await test.step("the rules expire, and leave the firewall as it was", () => expires(cluster));
  await test.step("a pool's test fails at the virtual IP", () => failsTests(cluster, cluster.vip));
  await test.step({
    ...skippable("a pool's test fails through HAProxy", whyMissing("haproxy")),
    fn: async () => {
      await using proxy = await haproxyOnClient(cluster);
      await failsTests(cluster, proxy.target.host);
    },
  });
  await test.step("a canceled switchover answers the ping", () => cancels(cluster));
  await test.step("a transaction that pings late in the drain commits", () => commitsLate(cluster));
  await test.step("drain-timeout = 0 adds no rules", () => staysOff(cluster));
});

async function offerTls(node: NamespaceNode, setting: string | null): Promise<void> {
  const isCipher = setting?.startsWith("ECDHE") ?? false;
  const versions = isCipher ? "TLSv1.2" : setting ?? "TLSv1.2,TLSv1.3";
  const cipher = isCipher ? `'${setting}'` : "NULL";
  await node.sql(`SET GLOBAL tls_version = '${versions}', GLOBAL ssl_cipher = ${cipher}`);
  await node.sql("ALTER INSTANCE RELOAD TLS");
}

type Client = Connection & Disposable & {
  /** The driver's own connection. Its stream is above TLS. */
  readonly connection: { stream: Writable; write(packet: Buffer): void };
};

async function open(cluster: NamespaceCluster, options: ConnectionOptions = {}): Promise<Client> {
  const place = { host: cluster.vip, port: mysqlPort, connectTimeout: limit.deadlineMs };
  const client = await createConnection({ ...cluster.account, ...place, ...options }) as Client;
  // The pending request reports a closed connection.
  client.on("error", () => {});
  return Object.assign(client, { [Symbol.dispose]: () => void client.connection.stream.destroy() });
}

/** What the agent does in a drain, from this process and without a switchover. */
async function drainOf(cluster: NamespaceCluster) {
  const node = await cluster.waitHealthy();
  const connection = await node.root();
  const accounts = { agentUser: "root", replicationUser: "repl", users: ["exporter"] };
  const parts = {
    connection,
    kept: () => ({ ...accounts, agentConnectionIds: new Set<number>() }),
    statementMs: limit.deadlineMs,
    warn: assert.fail,
    check: () => {},
  };
  const pings = new PingHold({
    clock: createClock(),
    vip: null,
    log: { write: (_level, message) => assert.fail(message) },
    database: {
      clientSessions: (isRemote) => listClientSessions(parts, isRemote),
      busySessions: () => busySessionIds(parts),
    },
    runCommand: (command, options) => run(node.host.command(command), { ...options, ...limit }),
  });
  return {
    node,
    pings,
    sessions: async () => (await listClientSessions(parts, () => true))?.sessions ?? [],
    async [Symbol.asyncDispose]() {
      await pings.release();
      await connection.close();
    },
  };
}

async function waitingPorts(node: NamespaceNode): Promise<ReadonlySet<number>> {
  return parseWaiting(await must(node.host.command(waitingCommand(mysqlPort))));
}

async function untilHeld(node: NamespaceNode, count: number): Promise<void> {
  await waitFor(
    async () => (await waitingPorts(node)).size >= count,
    `${count} packets are held`,
    limit.deadlineMs,
  );
}

/** The rules alone, so that a held statement cannot be released unnoticed. */
async function holdsOnlyPings(cluster: NamespaceCluster, options: ConnectionOptions) {
  await using drain = await drainOf(cluster);
  using client = await open(cluster, options);
  const { command, stdin } = holdCommand(mysqlPort, clientsOf(await drain.sessions(), ""));
  const addRules = () => must(drain.node.host.command(command), stdin);
  const removeRules = async () =>
    void await must(drain.node.host.command(removeCommand(mysqlPort)));
  await addRules();
  for (let length = 1; length <= 80; length++) {
    const reply = await client.query("DO 1".padEnd(length).slice(0, length))
      .then(() => 0, (error) => error.errno);
    assertSafe(reply === (length < 4 ? 1064 : 0), `A statement of ${length} bytes got ${reply}`);
    await client.execute("DO ?", [Buffer.alloc(length - 1)]);
  }
  await client.execute("DO 1");
  assert.deepEqual([...await waitingPorts(drain.node)], []);
  if (options.compress) return await removeRules();
  await addRules();
  const answered = client.ping();
  await untilHeld(drain.node, 1);
  await removeRules();
  await answered;
}

/** Sends the end of each packet in a segment of its own, if it is that of a ping. */
function splitEnds({ connection }: Client): void {
  let sent = Promise.resolve();
  connection.write = (packet) => {
    const isSplit = packet.length > ping.length && packet.subarray(-ping.length).equals(ping);
    const pieces = isSplit ? [packet.subarray(0, -ping.length), ping] : [packet];
    for (const piece of pieces) {
      // The kernel would join pieces that follow each other at once.
      sent = sent.then(() => pause(isSplit ? 50 : 0)).then(() => connection.stream.write(piece))
        .then(() => pause(isSplit ? 50 : 0));
    }
  };
}

const insert = `INSERT INTO ${blobs} (body) VALUES (?)`;

/** Each stores `data`, whose last bytes travel alone. */
const lookalikes: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  statement: (client) => client.execute(insert, [data]),
  async longData(client) {
    const prepared = await client.prepare(insert);
    const header = Buffer.alloc(11);
    header.writeUIntLE(7 + data.length, 0, 3);
    header[4] = 0x18;
    header.writeUInt32LE((prepared as unknown as { statement: { id: number } }).statement.id, 5);
    client.connection.write(Buffer.concat([header, data]));
    await prepared.execute([Buffer.alloc(0)]);
  },
  file: (client) =>
    client.query({
      sql: `LOAD DATA LOCAL INFILE 'f' INTO TABLE ${blobs} CHARACTER SET binary (body)`,
      infileStreamFactory: () => Readable.from([data]),
    }),
};

async function passesLookalikes(cluster: NamespaceCluster, options: ConnectionOptions) {
  await using drain = await drainOf(cluster);
  await drain.node.sql(`DELETE FROM ${blobs}`);
  for (const inTransaction of [true, false]) {
    using clients = new DisposableStack();
    const senders = [];
    for (const [name, send] of Object.entries(lookalikes)) {
      const client = clients.use(await open(cluster, options));
      if (inTransaction) await client.query("BEGIN");
      splitEnds(client);
      senders.push({ name, client, send });
    }
    using reader = await open(cluster, options);
    await drain.pings.begin(limit.deadlineMs);
    const sending = senders.map(({ client, send }) => send(client));
    const reading = reader.query("SELECT SLEEP(1), REPEAT('x', 1000000) AS body");
    await pause(50);
    reader.connection.stream.write(ping);
    await untilHeld(drain.node, senders.length + 1);
    assertSafe(JSON.stringify((await reading)[0]).length > 1_000_000, "A reply was cut off");
    // Outside a transaction, only LOAD DATA has begun, so the others wait for the end of the drain.
    await Promise.all(inTransaction ? sending : sending.slice(-1));
    const released = ["nft", "list", "set", "inet", `xenon_drain_${mysqlPort}`, "released"];
    const ports = parseWaiting(await must(drain.node.host.command(released)));
    assert.equal(ports.size, inTransaction ? senders.length + 1 : 2);
    await drain.pings.release();
    await Promise.all(sending);
    for (const { client } of senders) await client.query("COMMIT");
  }
  const expected = `CONCAT(REPEAT('x', 40000), 0x${ping.toString("hex")})`;
  const stored = await drain.node.sql(`SELECT id FROM ${blobs} WHERE body = ${expected}`);
  assertSafe(stored.length === 6, `Only ${stored.length} of 6 values were stored intact`);
}

async function findsAddresses(cluster: NamespaceCluster): Promise<void> {
  await using drain = await drainOf(cluster);
  const { host } = drain.node;
  using named = await open(cluster);
  const script = `import { createConnection } from "mysql2/promise";
    const client = await createConnection(JSON.parse(Deno.env.get("LOGIN")));
    while (true) await client.ping().then(() => new Promise((next) => setTimeout(next, 50)));`;
  const [program = "", ...args] = cluster.network.client.command([Deno.execPath(), "eval", script]);
  const env = { LOGIN: JSON.stringify({ ...cluster.account, host: host.address6 }) };
  await using _sixth = new Deno.Command(program, { args, env }).spawn();
  const sessions = await waitFor(async () => {
    const all = await drain.sessions();
    return all.some((one) => one.isApplication && one.host.includes(":")) ? all : null;
  });
  const resolved = sessions.map((one) => one.id === named.threadId ? { ...one, host: "app" } : one);
  const peers = await must(host.command(peersCommand(mysqlPort)));
  const { command, stdin } = holdCommand(mysqlPort, clientsOf(resolved, peers));
  await must(host.command(command), stdin);
  const answered = named.ping();
  await untilHeld(drain.node, 2);
  await must(host.command(removeCommand(mysqlPort)));
  await answered;
}

async function expires(cluster: NamespaceCluster): Promise<void> {
  await using drain = await drainOf(cluster);
  const nft = (...words: string[]) => must(drain.node.host.command(["nft", ...words]));
  await nft(
    "add table inet firewall; add chain inet firewall input { type filter hook input priority 0; }",
  );
  const before = await nft("list ruleset");
  using client = await open(cluster);
  const { command, stdin } = holdCommand(mysqlPort, clientsOf(await drain.sessions(), ""));
  await must(drain.node.host.command(command), stdin);
  const answered = client.ping();
  await untilHeld(drain.node, 1);
  await answered;
  await drain.pings.begin(limit.deadlineMs);
  await drain.pings.release();
  assert.equal(await nft("list ruleset"), before);
}

async function failsTests(cluster: NamespaceCluster, host: string): Promise<void> {
  const old = await cluster.waitHealthy();
  using plain = await open(cluster, { host });
  using encrypted = await open(cluster, { host, ...tls });
  using kept = await open(cluster, { host, user: "exporter", ...tls });
  using busy = await open(cluster, { host, ...tls });
  // The open transaction makes the drain hold pings for its whole last phase.
  await busy.query("BEGIN");
  await busy.query(`INSERT INTO ${tableName} VALUES (${cluster.ledger.draw()})`);
  const switched = switchOver(old);
  await holdsPings(old);
  const tests = [plain, encrypted].map(async (client) => {
    await assert.rejects(client.ping(), { fatal: true });
    using next = await open(cluster, { host, ...tls });
    await next.query(`INSERT INTO ${tableName} VALUES (${cluster.ledger.draw()})`);
  });
  await kept.ping();
  await untilHeld(old, tests.length);
  assert.equal((await waitingPorts(old)).size, tests.length);
  await busy.ping();
  await busy.query("COMMIT");
  await Promise.all([switched, ...tests]);
  const tables = () => must(old.host.command(["nft", "list", "tables"]));
  await waitFor(async () => !(await tables()).includes("xenon_drain"), "the table is removed");
}

async function cancels(cluster: NamespaceCluster): Promise<void> {
  const primary = await cluster.waitHealthy();
  using idle = await open(cluster, tls);
  using xa = await open(cluster);
  const write = `INSERT INTO ${tableName} VALUES (${cluster.ledger.draw()})`;
  for (const sql of ["XA START 'x'", write, "XA END 'x'"]) await xa.query(sql);
  const refused = assert.rejects(switchOver(primary), /XA/);
  await holdsPings(primary);
  const answered = idle.ping();
  await untilHeld(primary, 1);
  await xa.query("XA PREPARE 'x'");
  await Promise.all([refused, answered]);
  await xa.query("XA COMMIT 'x'");
}

async function setDrainTimeout(cluster: NamespaceCluster, ms: number): Promise<void> {
  for (const node of cluster.nodes) {
    editConfig(node, (config) => config.replace(/drain-timeout = \d+/, `drain-timeout = ${ms}`));
    await node.call("node.reload");
  }
}

/** With the default timeout, TCP repeats a ping only when the last phase is nearly over. */
async function commitsLate(cluster: NamespaceCluster): Promise<void> {
  await setDrainTimeout(cluster, 1_000);
  const old = await cluster.waitHealthy();
  using busy = await open(cluster);
  await busy.query("BEGIN");
  await busy.query(`INSERT INTO ${tableName} VALUES (${cluster.ledger.draw()})`);
  const switched = switchOver(old);
  const heldMs = 150;
  for (let tookMs = 0; tookMs < heldMs;) {
    const elapsedMs = stopwatch();
    await busy.ping();
    tookMs = elapsedMs();
  }
  // The application's own work, which would have ended within the last phase.
  await pause(150);
  await busy.query("COMMIT");
  await switched;
}

async function staysOff(cluster: NamespaceCluster): Promise<void> {
  await setDrainTimeout(cluster, 0);
  const old = await cluster.waitHealthy();
  using _idle = await open(cluster);
  await switchOver(old);
  assert.doesNotMatch(await must(old.host.command(["nft", "list", "tables"])), /xenon_drain/);
}
