import assert from "node:assert/strict";
import { cutOf } from "../../../../mysql/binary_log/tail.ts";
import { fakeBinaryLog, insertEvents } from "../../../../tests/fakes/binary_log.ts";
import { formatLine, parse } from "../../../../mysql/gtid.ts";
import { directoriesOf } from "../../../../mysql/server/server_variables.ts";
import {
  laterStart,
  listRewound,
  type OfflineBinlogOptions,
  openOfflineBinlog,
} from "./offline_binlog.ts";
import { Buffer } from "node:buffer";

const uuid = "11111111-1111-1111-1111-111111111111";
const transactions = [1, 2, 3].map((number) =>
  ({ gtid: `${uuid}:${number}`, ends: "innodb" }) as const
);
const file = "binlog.000002";

Deno.test("a rewind saves the transactions, removes the server_uuid and is idempotent", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  const kept = await cutTail(server.options, `${uuid}:2-3`);
  assert.equal(kept, `${server.keepIn}/taken-back`);
  assert.equal(await gtidsIn(server.options), `${uuid}:1`);
  assert.throws(() => Deno.statSync(`${server.data}/auto.cnf`), Deno.errors.NotFound);
  assert.match(Deno.readTextFileSync(`${kept}/auto.cnf`), /server-uuid/);
  assert.match(Deno.readTextFileSync(`${kept}/README`), new RegExp(`${uuid}:2-3`));
  assert.deepEqual(await listRewound(server.keepIn), [{
    at: "2026-11-23 15:58:33",
    gtids: `${uuid}:2-3`,
    transactions: 2,
    file: `${kept}/${file}`,
  }]);
  // The saved file is a valid binary log with exactly the rewound transactions.
  const own = { ...server.options.directories, data: kept, binaryLog: indexOf(kept) };
  assert.equal(await gtidsIn({ ...server.options, directories: own }), `${uuid}:2-3`);
});

Deno.test("a rewind interrupted at any step can be repeated", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  Deno.mkdirSync(`${server.keepIn}/taken-back`);
  Deno.writeTextFileSync(`${server.keepIn}/taken-back/${file}`, "a piece");
  Deno.removeSync(`${server.data}/auto.cnf`);
  assert.equal(await cutTail(server.options, `${uuid}:3`), `${server.keepIn}/taken-back-2`);
  assert.equal(await gtidsIn(server.options), `${uuid}:1-2`);
  // The crash came after saving and before truncating.
  Deno.writeFileSync(`${server.data}/${file}`, fakeBinaryLog({ transactions }));
  const again = await cutTail(server.options, `${uuid}:3`);
  const listed = await listRewound(server.keepIn);
  assert.deepEqual(listed.map((one) => one.gtids), [`${uuid}:3`]);
  assert.ok(again.endsWith("-3"));
});

Deno.test("if the transactions cannot be saved, nothing is truncated or recorded", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  Deno.removeSync(`${server.data}/auto.cnf`);
  Deno.mkdirSync(`${server.data}/auto.cnf`);
  await assert.rejects(cutTail(server.options, `${uuid}:3`), /auto\.cnf/);
  assert.equal(await gtidsIn(server.options), `${uuid}:1-3`);
  assert.deepEqual([...Deno.readDirSync(server.keepIn)], []);
});

Deno.test("a rewind removes no directory but the empty one of a new schema", async () => {
  const cases = [
    ["CREATE DATABASE x", "a-b", ["a@002db", "other"], "other"],
    ["-- why\ncreate /* what */ schema x", "aux", ["aux@@@"], ""],
    ["CREATE DATABASE x", "café", ["caf@0p", "cafe"], "cafe"],
    ["/* CREATE DATABASE */ ALTER DATABASE x", "shop", ["shop"], "shop"],
    ["/* a */ CREATE TABLE /* b */ schema_log (a INT)", "shop", ["shop"], "shop"],
    ["CREATE DATABASE x", "shop", ["shop/file"], /is not empty/],
    ["CREATE DATABASE x", "café", ["caf@0o", "caf@0p"], /2 files match/],
    // An interrupted rewind has removed auto.cnf and the new schema's directory.
    ["CREATE DATABASE x", "shop", ["auto.cnf", "other"], "other"],
    ["CREATE DATABASE x", "café", ["auto.cnf", "caf@0o"], /is not known/],
  ] as const;
  for (const [sql, schema, paths, expected] of cases) {
    const transaction = { gtid: `${uuid}:1`, ends: "ddl", ddl: [sql, schema] } as const;
    using server = new StoppedServer(
      fakeBinaryLog({ transactions: [transaction], version: "8.4.2" }),
    );
    for (const path of paths) {
      if (path === "auto.cnf") Deno.removeSync(`${server.data}/${path}`);
      else Deno.mkdirSync(`${server.data}/${path}`, { recursive: true });
    }
    const left = () =>
      [...Deno.readDirSync(server.data)].flatMap(({ name, isDirectory }) => isDirectory ? name : [])
        .join();
    const before = left();
    const cut = cutTail(server.options, `${uuid}:1`);
    await (typeof expected === "string" ? cut : assert.rejects(cut, expected));
    assert.deepEqual(
      [left(), await gtidsIn(server.options)],
      typeof expected === "string" ? [expected, ""] : [before, `${uuid}:1`],
    );
  }
});

Deno.test("a refused rewind is never recorded", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  const seen: unknown[] = [];
  const refusal = () => {
    seen.push(...Deno.readDirSync(server.keepIn));
    return Promise.resolve("the server was stopped while commits waited");
  };
  await assert.rejects(cutTail({ ...server.options, refusal }, `${uuid}:3`), /was stopped/);
  assert.deepEqual(seen, []);
  assert.equal(await gtidsIn(server.options), `${uuid}:1-3`);
});

Deno.test("a refusal at the second check leaves the server unchanged", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  const answers = [null, "somebody started the server meanwhile"];
  const refusal = () => Promise.resolve(answers.shift() ?? null);
  await assert.rejects(cutTail({ ...server.options, refusal }, `${uuid}:3`), /somebody started/);
  assert.equal(await gtidsIn(server.options), `${uuid}:1-3`);
  assert.match(Deno.readTextFileSync(`${server.data}/auto.cnf`), /server-uuid/);
  assert.deepEqual([...Deno.readDirSync(server.keepIn)], []);
});

Deno.test("a torn end, an encrypted log and an old server's log are distinguished", async () => {
  const whole = fakeBinaryLog({ transactions });
  for (let missing = 1; missing < 60; missing++) {
    using server = new StoppedServer(whole.subarray(0, whole.length - missing));
    const gtids = await gtidsIn(server.options);
    assert.ok([`${uuid}:1-2`, `${uuid}:1-3`].includes(gtids), `${missing} bytes less: ${gtids}`);
  }
  using encrypted = new StoppedServer(Uint8Array.of(0xfd, 0x62, 0x69, 0x6e, 0, 0));
  await assert.rejects(openOfflineBinlog(encrypted.options), /encrypted/);
  using old = new StoppedServer(fakeBinaryLog({ transactions, version: "8.0.16" }));
  await assert.rejects(
    openOfflineBinlog(old.options),
    /8\.0\.16, and a rewind needs 8\.0\.17 or later/,
  );
});

Deno.test("a log of several read buffers is scanned and saved completely", async () => {
  const events = insertEvents("shop", "orders", 70_000);
  const header = fakeBinaryLog({ transactions: [] });
  const bare = (number: number) =>
    fakeBinaryLog({ transactions: [{ gtid: `${uuid}:${number}`, ends: "innodb" }] })
      .subarray(header.length);
  const xidBytes = 31;
  const large = [1, 2, 3].map(bare).map((one) =>
    Buffer.concat([
      one.subarray(0, -xidBytes),
      ...Array(50).fill(events).flat(),
      one.subarray(-xidBytes),
    ])
  );
  using server = new StoppedServer(Buffer.concat([header, ...large]));
  const kept = await cutTail(server.options, `${uuid}:2-3`);
  const saved = Deno.readFileSync(`${kept}/${file}`).subarray(header.length);
  assert.ok(Buffer.concat(large.slice(1)).equals(saved));
  assert.equal(Deno.statSync(`${server.data}/${file}`).size, header.length + large[0]!.length);
});

Deno.test("laterStart() accepts only a temporary tablespace that is no newer than the binary log", async () => {
  using server = new StoppedServer(fakeBinaryLog({ transactions }));
  const log = `${server.data}/binlog.000003`;
  const tablespace = `${server.data}/ibtmp1`;
  Deno.writeTextFileSync(tablespace, "");
  Deno.writeTextFileSync(log, "");
  assert.equal(await laterStart(log, tablespace), null);
  Deno.utimeSync(log, 1_000, 1_000);
  assert.match(await laterStart(log, tablespace) ?? "", /ibtmp1" is newer than the binary log/);
  Deno.removeSync(tablespace);
  assert.match(await laterStart(log, tablespace) ?? "", /ibtmp1" is missing/);
});

class StoppedServer implements Disposable {
  readonly #directory = Deno.makeTempDirSync({ prefix: "xenon-dead-log-" });
  readonly data = `${this.#directory}/data`;
  readonly keepIn = `${this.#directory}/meta`;

  constructor(bytes: Uint8Array) {
    Deno.mkdirSync(this.data);
    Deno.mkdirSync(this.keepIn);
    Deno.writeFileSync(`${this.data}/${file}`, bytes);
    Deno.writeTextFileSync(`${this.data}/binlog.index`, `./binlog.000001\n./${file}\n`);
    Deno.writeTextFileSync(`${this.data}/auto.cnf`, `[auto]\nserver-uuid=${uuid}\n`);
  }

  get options(): OfflineBinlogOptions {
    const directories = directoriesOf(new Map([["datadir", this.data], ["log_bin", "binlog"]]));
    assert.ok(directories !== null);
    return {
      directories,
      keepIn: this.keepIn,
      date: () => "2026-11-23 15:58:33",
      refusal: () => Promise.resolve(null),
    };
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

function indexOf(directory: string) {
  Deno.writeTextFileSync(`${directory}/binlog.index`, `${file}\n`);
  return { directory, base: "binlog", index: `${directory}/binlog.index` };
}

async function gtidsIn(options: OfflineBinlogOptions): Promise<string> {
  return formatLine((await openOfflineBinlog(options)).gtids);
}

async function cutTail(options: OfflineBinlogOptions, gtids: string): Promise<string> {
  const dead = await openOfflineBinlog(options);
  const cut = cutOf(await dead.end(transactions.length), parse(gtids));
  assert.ok(cut.kind === "cut");
  return await dead.cut(cut);
}
