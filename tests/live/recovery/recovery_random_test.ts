/**
 * Writes a random history into an encrypted repository on a real S3 server that fails now and then. Random listed
 * points must restore at the first try, with the checksums that the primary had then.
 *
 * XENON_RESTORES sets the number of restores, and XENON_SEED the history.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { maintain } from "../../../backup/archive/maintenance.ts";
import { listedRanges } from "../../../backup/restore/ranges.ts";
import { describeTarget, type Target } from "../../../backup/restore/target.ts";
import { findDamage, readCatalog } from "../../../backup/repository/catalog_reader.ts";
import { Repository } from "../../../backup/repository/repository.ts";
import { type RepositoryOptions, settingsOf } from "../../../backup/repository/settings.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { findS3Server, S3Server } from "../../lab/s3_server.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { formatLine, parse, subtract } from "../../../mysql/gtid.ts";
import { skippable, whyMissing } from "../../programs.ts";
import { Random } from "../../sim/random.ts";
import { catchUp, RecoveryLab } from "./recovery_lab.ts";
import { shell } from "./repository_steps.ts";

const restores = Number(Deno.env.get("XENON_RESTORES") ?? 6);
const seed = Number(Deno.env.get("XENON_SEED") ?? 1);
const faultRate = 0.03;
/** Each maintenance runs this much later than the one before, so that merged segments are deleted. */
const maintenanceStepMs = 15 * 60_000;

/** Refuses some requests, and loses the responses to others. `outage` refuses all after that many more. */
async function faultyProxy(endpoint: string, random: Random) {
  const sockets = new Set<Socket>();
  const state = { faults: 0, outage: Infinity };
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({
      host: "127.0.0.1",
      port: Number(new URL(endpoint).port),
      noDelay: true,
    });
    const close = () => [client, upstream].forEach((socket) => socket.destroy());
    for (const socket of [client, upstream]) {
      sockets.add(socket.on("error", close).on("close", close));
    }
    let fault = "";
    client.on("data", (chunk) => {
      const isRequest = /^(GET|PUT|DELETE) \//.test(chunk.slice(0, 8).toString());
      if (isRequest && (state.outage-- <= 0 || random.chance(faultRate))) {
        state.faults++;
        fault = random.pick(["refused", "lost"]);
        if (fault === "refused") client.end("HTTP/1.1 503 Slow Down\r\nConnection: close\r\n\r\n");
      }
      if (fault !== "refused") upstream.write(chunk);
    });
    upstream.on("data", (chunk) => fault === "" ? client.write(chunk) : close());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return Object.assign(state, {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  });
}

/** The data between two transactions. */
interface Point {
  readonly at: number;
  readonly checksums: ReadonlyMap<string, string>;
  readonly nextGtid: string;
}

class History {
  readonly #random = new Random(seed);
  readonly #points: Point[] = [];
  readonly #tables: string[] = [];
  readonly #counts = { transactions: 0, maintenances: 0 };
  #repository!: Repository;

  constructor(
    readonly lab: RecoveryLab,
    /** The primary comes first. */
    readonly servers: [ArchivedServer, ArchivedServer],
    readonly options: RepositoryOptions,
  ) {}

  /** The archiver gets only the new key, and a restore all of them. */
  async changeKey(): Promise<void> {
    await shell(`cd ${this.lab.directory}; age-keygen | tee -a all.key > current.key`, "");
    this.#repository = await this.#open("current.key");
  }

  async write(): Promise<void> {
    const [primary] = this.servers;
    const checksums = await tableChecksums(primary.sandbox);
    const before = parse(await primary.executed());
    const at = Date.now();
    await primary.sql(
      "USE shop",
      `SET binlog_transaction_compression = ${this.#random.chance(0.3)}`,
      this.#statement(),
    );
    const nextGtid = formatLine(subtract(parse(await primary.executed()), before));
    if (nextGtid !== "") this.#points.push({ at, checksums, nextGtid });
    if (this.#random.chance(0.6)) await this.archive();
  }

  async archive(): Promise<void> {
    await this.servers[0].archive(this.#repository);
  }

  async backUp(): Promise<void> {
    await this.archive();
    await this.servers[0].backUp(this.#repository);
  }

  /** The new primary archives what the old one has not. */
  async failOver(): Promise<void> {
    await catchUp(this.servers[1], this.servers[0]);
    this.servers.reverse();
    this.#repository = await this.#open("current.key");
  }

  async changeSetting(): Promise<void> {
    await this.archive();
    await catchUp(this.servers[1], this.servers[0]);
    const digits = 1 + 9 * this.#random.below(3);
    for (const server of this.servers) {
      // Open tables keep the old value in their generated columns, and then even a replica gets other rows.
      await server.sql(`SET PERSIST div_precision_increment = ${digits}`, "FLUSH LOCAL TABLES");
    }
  }

  async maintain(repository?: Repository): Promise<void> {
    const now = Date.now() + ++this.#counts.maintenances * maintenanceStepMs;
    const policy = { keepCount: 2, keepDays: 0 };
    const { error } = await maintain(repository ?? await this.#open("all.key"), {
      history: 1,
      policy,
      now,
    });
    assert.equal(error, null);
  }

  /** The store fails in the middle of an upload or a maintenance, which gives up. */
  async interrupt(proxy: { outage: number }): Promise<void> {
    proxy.outage = 5 + this.#random.below(60);
    try {
      const repository = await this.#open("all.key", false);
      await this.servers[0].archive(repository);
      await this.maintain(repository);
    } catch (error) {
      if (proxy.outage >= 0) throw error;
    } finally {
      proxy.outage = Infinity;
    }
  }

  async restoreRandomPoint(): Promise<void> {
    await this.archive();
    const repository = await this.#open("all.key");
    const catalog = await readCatalog(repository);
    assert.deepEqual((await findDamage(repository, catalog)).objects, []);
    const ranges = listedRanges(catalog);
    const isListed = ({ at }: Point) => ranges.some(({ from, to }) => from <= at && at <= to);
    const oldest = Math.min(...catalog.backups.map(({ takenAt }) => takenAt));
    const points = this.#points.filter(({ at }) => at >= oldest);
    assert.deepEqual(points.filter((point) => !isListed(point)), []);
    const { at, nextGtid: gtid, checksums } = this.#random.pick(points);
    const target = this.#random.pick<Target>([{ kind: "time", at }, { kind: "before", gtid }]);
    await using restored = await this.lab.restore(repository, target);
    assert.deepEqual(await tableChecksums(restored), checksums, describeTarget(target));
  }

  #open(key: string, patient = true): Promise<Repository> {
    const settings = settingsOf({ ...this.options, keyFile: `${this.lab.directory}/${key}` });
    return Repository.open(settings, { create: true, patient });
  }

  #statement(): string {
    const random = this.#random;
    const tables = this.#tables;
    const number = ++this.#counts.transactions;
    if (tables.length < 3) {
      tables.push(`t${number}`);
      return `CREATE TABLE t${number} (id INT PRIMARY KEY, n INT, data LONGBLOB)`;
    }
    if (random.chance(0.04)) return `DROP TABLE ${tables.shift()}`;
    const table = random.pick(tables);
    const insert = (copies: number) =>
      `INSERT INTO ${table} (id, n, data) VALUES (${number}, 1, REPEAT(RANDOM_BYTES(1000), ${copies}))`;
    return random.pick([
      ...[0, 1, 1, 300 + random.below(2_200)].map(insert),
      `UPDATE ${table} SET n = n + ${number}, data = LEFT(data, 9000)`,
      `DELETE FROM ${table} ORDER BY id LIMIT 1`,
      `ALTER TABLE ${table} ADD c${number} TEXT AS (id / 7) STORED`,
      `RENAME TABLE ${tables[0]} TO swap, ${tables[1]} TO ${tables[0]}, swap TO ${tables[1]}`,
    ]);
  }
}

const seaweedfs = await findS3Server("seaweedfs");

Deno.test({
  ...skippable(
    `random listed points restore with the same data (seed ${seed})`,
    seaweedfs.missing ?? whyMissing("age"),
  ),
  fn: async (t) => {
    assert.ok(
      restores >= 1 && Number.isInteger(seed),
      "XENON_RESTORES and XENON_SEED must be numbers",
    );
    await using s3 = await S3Server.start(seaweedfs.program);
    await using proxy = await faultyProxy(s3.endpoint, Random.aside(seed, 1));
    await using lab = new RecoveryLab(await findMysqld());
    const servers = await Promise.all([lab.server(), lab.server()]);
    const history = new History(lab, servers, {
      ...s3.options("random"),
      s3Endpoint: proxy.endpoint,
    });
    await servers[0].sql("CREATE DATABASE shop");
    await history.changeKey();
    await history.backUp();
    const random = Random.aside(seed, 2);
    const events = [
      "changeKey",
      "backUp",
      "failOver",
      "changeSetting",
      "maintain",
      "interrupt",
    ] as const;
    // Every event occurs once before any is repeated.
    const pending: typeof events[number][] = [];
    for (let number = 1; number <= restores; number++) {
      if (pending.length === 0) pending.push(...events);
      const chosen = [1, 2].flatMap(() => pending.splice(random.below(pending.length), 1));
      const passed = await t.step(`restore ${number}, after ${chosen.join(" and ")}`, async () => {
        for (const event of chosen) {
          for (let writes = 2 + random.below(6); writes > 0; writes--) await history.write();
          await (event === "interrupt" ? history.interrupt(proxy) : history[event]());
        }
        await history.restoreRandomPoint();
      });
      if (!passed) return;
    }
    assert.ok(proxy.faults > 0, "The store never failed");
  },
});
