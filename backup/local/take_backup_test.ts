/** Backups in temporary directories, with a fake copy method and real files and checksums. */
import assert from "node:assert/strict";
import type { BackupOptions } from "./request.ts";
import type { JobTask } from "../job/ports.ts";
import { type CopyMethod, DamagedPages, DonorUnsuitable } from "../physical/copy_method.ts";
import type { DonorCandidate } from "../physical/donor.ts";
import { plainInventory } from "../physical/inventory.ts";
import { packTableList } from "../physical/table_list.ts";
import { decodeManifest, sealShape } from "./manifest.ts";
import { realDirectories } from "../files/real_directories.ts";
import { takeBackup } from "./take_backup.ts";
import { readManifestHead } from "./backup_files.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

/** A temporary directory, removed at the end of the scope. */
class Place implements Disposable {
  readonly path = Deno.makeTempDirSync({ prefix: "xenon-backup-" });
  readonly to = `${this.path}/backups`;

  names(directory = this.to): readonly string[] {
    return [...Deno.readDirSync(directory)].map(({ name }) => name).sort();
  }

  /** Creates a complete backup with this name. */
  keep(name: string): void {
    Deno.mkdirSync(`${this.to}/${name}/data`, { recursive: true });
    Deno.writeTextFileSync(`${this.to}/${name}/manifest.json`, "{}");
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

const method: CopyMethod = {
  name: "xtrabackup",
  check: () => Promise.resolve([]),
  copy: async ({ target }) => {
    await Deno.mkdir(`${target}/empty`, { recursive: true });
    await Deno.writeTextFile(`${target}/ibdata1`, "data");
    return { gtids: `${uuid}:1-5`, bytes: 4 };
  },
};

function candidate(change: Partial<DonorCandidate["status"]> = {}): DonorCandidate {
  return {
    id: "donor:8801",
    status: {
      role: "FOLLOWER",
      alive: true,
      replicates: true,
      secondsBehind: 0,
      backup: "NONE",
      mysql: { host: "donor", port: 3306 },
      version: "8.0.36",
      executed: `${uuid}:1-4`,
      ...change,
    },
  };
}

interface Change extends Partial<BackupOptions> {
  readonly members?: readonly DonorCandidate[];
  readonly dataBytes?: number;
}

function options(place: Place, { members, dataBytes, ...change }: Change = {}): BackupOptions {
  const data = `${place.path}/data`;
  Deno.mkdirSync(data, { recursive: true });
  return {
    host: {
      self: "self:8801",
      cluster: () =>
        Promise.resolve({
          leader: null,
          member: true,
          members: members ?? [candidate()],
          voters: [],
          quorum: 2,
        }),
      variables: () => Promise.resolve(new Map([["datadir", data]])),
      inventory: () => Promise.resolve(plainInventory),
      donorTables: () => Promise.resolve(packTableList(['["schema", "shop"]'])),
      dataBytes: () => Promise.resolve(dataBytes ?? 4),
      checkPages: () => Promise.resolve(),
      fixedSettings: () => Promise.resolve({ lower_case_table_names: "1" }),
    },
    directories: realDirectories,
    methods: [method],
    startOnce: () =>
      Promise.resolve({
        executed: `${uuid}:1-5`,
        inventory: plainInventory,
        tables: ['["schema", "shop"]'],
      }),
    serverVersion: () => Promise.resolve("8.0.36"),
    limits: { parallel: 1, iopsMax: 1, useMemory: "1GB" },
    retention: { keepCount: 0, keepDays: 0 },
    now: () => new Date(Date.UTC(2026, 0, 2, 3, 4, 5)),
    ...change,
  };
}

/** A job that records its checkpoints. */
function task(place: Place, change: Partial<JobTask> = {}) {
  const words: string[] = [];
  const checkpoints: unknown[] = [];
  const job: JobTask = {
    number: 1,
    request: { to: place.to, from: null, method: "auto" },
    checkpoint: null,
    resumed: false,
    signal: new AbortController().signal,
    agentIsStopping: () => false,
    report: () => {},
    progress: () => {},
    save: ({ checkpoint, backupState = "NONE" }) => {
      checkpoints.push(checkpoint);
      words.push(backupState);
      return Promise.resolve();
    },
    ...change,
  };
  return { job, words, checkpoints };
}

Deno.test("a backup gets its final name once it is complete and has a manifest", async () => {
  using place = new Place();
  const { job, words } = task(place);
  const message = await takeBackup(options(place), job);
  assert.match(message, /2026-01-02T03-04-05Z holds 1 file, .*: completed OK!$/);
  assert.deepEqual(place.names(), ["2026-01-02T03-04-05Z"]);
  const directory = `${place.to}/2026-01-02T03-04-05Z`;
  assert.deepEqual(place.names(directory), ["data", "manifest.json"]);
  const manifest = decodeManifest(Deno.readTextFileSync(`${directory}/manifest.json`));
  assert.equal(manifest.source, "donor:8801");
  assert.equal(manifest.gtids, `${uuid}:1-5`);
  assert.deepEqual(manifest.folders, ["empty"]);
  assert.deepEqual(manifest.files, [{
    path: "ibdata1",
    bytes: 4,
    sha256: "3a6eb0790f39ac87c94f3856b2dd2c5d110e6811602261a9a923d3bb23adc8b7",
  }]);
  assert.ok(words.includes("BACKUPING") && words.includes("APPLYLOGGING"));
});

Deno.test("a backup that fails anywhere leaves nothing, and touches nothing else", async () => {
  const broken = () => Promise.reject(new Error("broken"));
  const cases: Readonly<Record<string, Change>> = {
    copy: { methods: [{ ...method, copy: broken }] },
    prepare: { methods: [{ ...method, prepare: broken }] },
    start: { startOnce: broken },
    partial: {
      startOnce: () =>
        Promise.resolve({ executed: `${uuid}:1-5`, inventory: plainInventory, tables: [] }),
    },
    less: { members: [candidate({ executed: `${uuid}:1-6` })] },
  };
  for (const [name, change] of Object.entries(cases)) {
    using place = new Place();
    Deno.mkdirSync(`${place.to}/2025-01-01T00-00-00Z`, { recursive: true });
    const taking = takeBackup(options(place, change), task(place).job);
    await assert.rejects(taking, /broken|lacks (transactions|schema shop)/, name);
    assert.deepEqual(place.names(), ["2025-01-01T00-00-00Z"], name);
  }
});

Deno.test("a backup reports all problems before it creates a directory", async () => {
  using place = new Place();
  const change = {
    methods: [{ ...method, check: () => Promise.resolve(["no ssh"]) }],
    dataBytes: Number.MAX_SAFE_INTEGER,
  };
  const taking = takeBackup(options(place, change), task(place).job);
  await assert.rejects(taking, /nothing was changed: .*free up disk space.*xtrabackup: no ssh/);
  const alone = options(place, { members: [] });
  await assert.rejects(takeBackup(alone, task(place).job), /No donor is available/);
  assert.throws(() => place.names(), Deno.errors.NotFound);
});

Deno.test("a backup refuses the data directory and a directory with other files", async () => {
  using place = new Place();
  Deno.mkdirSync(place.to);
  Deno.writeTextFileSync(`${place.to}/letter`, "dear");
  await assert.rejects(takeBackup(options(place), task(place).job), /contains other files/);
  const request = { to: `${place.path}/data/backups`, from: null, method: "auto" };
  await assert.rejects(
    takeBackup(options(place), task(place, { request }).job),
    /use another directory/,
  );
  assert.deepEqual(place.names(), ["letter"]);
});

Deno.test("retention by count applies once the new backup is complete", async () => {
  using place = new Place();
  const old = ["2025-01-01T00-00-00Z", "2025-01-02T00-00-00Z"];
  for (const name of old) place.keep(name);
  await takeBackup(
    options(place, { retention: { keepCount: 2, keepDays: 0 } }),
    task(place).job,
  );
  assert.deepEqual(place.names(), ["2025-01-02T00-00-00Z", "2026-01-02T03-04-05Z"]);
});

Deno.test("a run that deletes all older backups because of their age warns", async () => {
  for (const [older, warns] of [["2025-01-01", true], ["2026-01-01", false]] as const) {
    using directory = new Place();
    for (const date of ["2024-01-01", older]) directory.keep(`${date}T00-00-00Z`);
    const lines: string[] = [];
    await takeBackup(
      options(directory, { retention: { keepCount: 5, keepDays: 7 } }),
      task(directory, { report: (line) => lines.push(line) }).job,
    );
    assert.equal(/deletes every older backup/.test(lines.join()), warns);
  }
});

Deno.test("a backup interrupted by an agent restart is removed", async () => {
  using place = new Place();
  const { job, checkpoints } = task(place, { agentIsStopping: () => true });
  const stuck = { ...method, prepare: () => Promise.reject(new Error("the agent ends")) };
  await assert.rejects(takeBackup(options(place, { methods: [stuck] }), job), /agent ends/);
  assert.equal(place.names().length, 1);
  const ended: string[] = [];
  const next = {
    ...method,
    abandon: ({ target }: { target: string }) => {
      ended.push(target);
      return Promise.resolve();
    },
  };
  const resumed = task(place, { resumed: true, checkpoint: checkpoints.at(-1) }).job;
  const taking = takeBackup(options(place, { methods: [next] }), resumed);
  await assert.rejects(taking, /restarted during the backup, and the partial backup was removed/);
  assert.deepEqual(place.names(), []);
  assert.match(ended[0] ?? "", /\.xenon-2026-01-02T03-04-05Z\/data$/);
});

Deno.test("a backup dated in the future never displaces the new one", async () => {
  using place = new Place();
  place.keep("2025-01-01T00-00-00Z");
  // One was made while the clock was ahead; one has no manifest and is not a backup.
  Deno.mkdirSync(`${place.to}/2026-06-01T00-00-00Z`);
  const one = options(place, { retention: { keepCount: 1, keepDays: 0 } });
  await takeBackup(one, task(place).job);
  assert.deepEqual(place.names(), ["2026-01-02T03-04-05Z", "2026-06-01T00-00-00Z"]);
});

Deno.test("a new directory is refused if a symbolic link above it leads into the data directory", async () => {
  using place = new Place();
  const opts = options(place);
  Deno.symlinkSync(`${place.path}/data`, `${place.path}/link`);
  const request = { to: `${place.path}/link/my/backups`, from: null, method: "auto" };
  await assert.rejects(takeBackup(opts, task(place, { request }).job), /use another directory/);
  assert.deepEqual(place.names(`${place.path}/data`), []);
});

Deno.test("two hosts that start in the same second and directory keep both backups", async () => {
  using place = new Place();
  const { promise: second, resolve: goOn } = Promise.withResolvers<void>();
  const slow: CopyMethod["copy"] = async (...parts) => {
    const failing = { ...method, copy: () => Promise.reject(new Error("broken")) };
    const other = takeBackup(options(place, { methods: [failing] }), task(place).job);
    await assert.rejects(other, /broken/);
    await takeBackup(options(place), task(place).job);
    goOn();
    return await method.copy(...parts);
  };
  const first = takeBackup(
    options(place, { methods: [{ ...method, copy: slow }] }),
    task(place).job,
  );
  await second;
  await first;
  assert.deepEqual(place.names(), ["2026-01-02T03-04-05Z", "2026-01-02T03-04-06Z"]);
  await takeBackup(options(place), task(place).job);
  assert.equal(place.names().at(-1), "2026-01-02T03-04-07Z");
});

Deno.test("the manifest records the version that verified, and may have upgraded, the copy", async () => {
  using place = new Place();
  const newer = { serverVersion: () => Promise.resolve("8.0.40") };
  await takeBackup(options(place, newer), task(place).job);
  const text = Deno.readTextFileSync(`${place.to}/${place.names()[0]}/manifest.json`);
  const { serverVersion, donorVersion } = decodeManifest(text);
  assert.deepEqual([serverVersion, donorVersion], ["8.0.40", "8.0.36"]);
});

Deno.test("a backup is refused if this host's mysqld cannot start it or would change its series", async () => {
  for (const version of ["8.4.1", "8.0.35"]) {
    using place = new Place();
    const other = options(place, { serverVersion: () => Promise.resolve(version) });
    await assert.rejects(takeBackup(other, task(place).job), /nothing was changed: the donor has/);
    assert.throws(() => place.names(), Deno.errors.NotFound);
  }
});

Deno.test("a damaged copy is removed, and the next donor is tried", async () => {
  using place = new Place();
  const base = options(place, { members: [candidate(), { ...candidate(), id: "other:8801" }] });
  const withDamage = (...ids: readonly string[]) => {
    const checkPages: BackupOptions["host"]["checkPages"] = ({ member }) =>
      ids.includes(member ?? "") ? Promise.reject(new DamagedPages("a.ibd")) : Promise.resolve();
    return takeBackup({ ...base, host: { ...base.host, checkPages } }, task(place).job);
  };
  await assert.rejects(withDamage("donor:8801", "other:8801"), /damaged InnoDB page in a.ibd/);
  assert.deepEqual(place.names(), []);
  await withDamage("donor:8801");
  const text = Deno.readTextFileSync(`${place.to}/${place.names().join()}/manifest.json`);
  assert.equal(decodeManifest(text).source, "other:8801");
});

Deno.test("a manifest that is written in batches is complete and sealed", async () => {
  using place = new Place();
  const copy: CopyMethod["copy"] = async (request, control) => {
    const copied = await method.copy(request, control);
    for (let table = 0; table < 450; table++) {
      Deno.writeTextFileSync(`${request.target}/t${table}.ibd`, "x");
    }
    return copied;
  };
  await takeBackup(options(place, { methods: [{ ...method, copy }] }), task(place).job);
  const backup = `${place.to}/${place.names().join()}`;
  const text = Deno.readTextFileSync(`${backup}/manifest.json`);
  const manifest = decodeManifest(text);
  assert.deepEqual([sealShape.test(text), manifest.files.length, manifest.bytes], [true, 451, 454]);
  assert.deepEqual(await readManifestHead(backup), { ...manifest, files: [] });
});

Deno.test("an unverified table fails every backup, and only MEMORY tables make one partial", async () => {
  using place = new Place();
  const tables = [{ schema: "shop", name: "audit", engine: "ARCHIVE" }];
  const inventory = { ...plainInventory, tables };
  const base = options(place);
  const lossy: CopyMethod = {
    ...method,
    copy: async (...asked) => ({ ...await method.copy(...asked), unverified: ["shop/audit.ARZ"] }),
  };
  const local: BackupOptions = {
    ...base,
    host: { ...base.host, inventory: () => Promise.resolve(inventory) },
    methods: [lossy],
    startOnce: async (copy) => ({ ...await base.startOnce(copy), inventory }),
  };
  await assert.rejects(
    takeBackup(local, task(place).job),
    /shop\.audit \(ARCHIVE\) are not copied/,
  );
  assert.deepEqual(place.names(), []);
  const stored = (methods: readonly CopyMethod[]) =>
    takeBackup({
      ...local,
      methods,
      skipsMemory: true,
      store: (_, facts) => Promise.resolve(`${facts.method} lacks ${facts.excluded?.[0]?.name}`),
    }, task(place).job);
  await assert.rejects(stored([lossy]), /shop\.audit \(ARCHIVE\) are not copied/);
  await assert.rejects(stored([{ ...method, name: "clone" }]), /shop\.audit \(ARCHIVE\) changed/);
  tables[0]!.engine = "MEMORY";
  assert.equal(await stored([method]), "xtrabackup lacks audit");
  tables.pop();
  await assert.rejects(stored([lossy]), /shop\/audit\.ARZ are not copied/);
});

Deno.test("a backup skips an unsuitable donor", async () => {
  using place = new Place();
  const members = [candidate(), { ...candidate(), id: "other:8801" }];
  const check: CopyMethod["check"] = ({ donor }) =>
    donor.id === "other:8801"
      ? Promise.resolve([])
      : Promise.reject(new DonorUnsuitable("old data"));
  const given = options(place, {
    members,
    methods: [{ ...method, check }],
    store: (_, { source }) => Promise.resolve(source),
  });
  assert.equal(await takeBackup(given, task(place).job), "other:8801");
});
