import assert from "node:assert/strict";
import { tableFinder } from "../table_files.ts";
import type { TableLock } from "./commands.ts";
import { Receiving } from "./receiving.ts";
import { DonorChecksums } from "./table_checksums.ts";

const { signal } = new AbortController();

/** A donor's data directory and its copy. */
class Files implements Disposable {
  readonly #root = Deno.makeTempDirSync();
  /** The files with rows that only a flush writes. */
  readonly buffered = new Set<string>();
  readonly checksums = new DonorChecksums({
    dataDirectory: `${this.#root}/donor`,
    signal,
    flush: () => {
      this.append("donor", ...this.buffered);
      this.buffered.clear();
      return Promise.resolve([{ schema: "db", name: "used", engine: "ARCHIVE" }]);
    },
  });

  constructor(...names: string[]) {
    for (const side of ["donor", "copy"]) {
      Deno.mkdirSync(`${this.#root}/${side}/db`, { recursive: true });
    }
    this.append("donor", ...names);
  }

  append(side: "donor" | "copy", ...names: string[]): void {
    for (const name of names) {
      Deno.writeTextFileSync(`${this.#root}/${side}/db/${name}`, "row\n", { append: true });
    }
  }

  copy(except = ""): void {
    for (const { name } of Deno.readDirSync(`${this.#root}/donor/db`)) {
      if (name !== except) {
        Deno.copyFileSync(`${this.#root}/donor/db/${name}`, `${this.#root}/copy/db/${name}`);
      }
    }
  }

  async unverified(checksums: string): Promise<string> {
    const control = { signal, report() {}, progress() {} };
    const paths = await new Receiving("").compare(`${this.#root}/copy`, checksums, control);
    return paths.join(" ").replaceAll("db/", "");
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#root, { recursive: true });
  }
}

Deno.test("without a lock, only an unchanged table with an equal file is verified", async () => {
  using files = new Files("early.ARZ", "late.ARZ", "used.ARZ", "lost.CSV", "other.CSV", "idle.CSV");
  files.buffered.add("early.ARZ");
  await files.checksums.beforeCopy();
  files.buffered.add("late.ARZ");
  files.append("donor", "new.CSV", "idle.CSM");
  files.copy("lost.CSV");
  files.append("copy", "other.CSV");
  files.append("donor", "afterwards.CSV");
  assert.equal(
    await files.unverified(await files.checksums.afterCopy()),
    "late.ARZ lost.CSV new.CSV other.CSV used.ARZ",
  );
});

Deno.test("a written table is verified under a lock that completes its file", async () => {
  const cases: readonly [TableLock, string][] = [["global", ""], ["backup", "a.ARZ"]];
  for (const [lock, expected] of cases) {
    using files = new Files("a.ARZ", "m.MYD", "m.MYI");
    await files.checksums.beforeCopy();
    files.append("donor", "a.ARZ", "m.MYD");
    await files.checksums.underLock(lock);
    files.copy();
    files.append("donor", "a.ARZ", "m.MYD", "m.MYI");
    assert.equal(await files.unverified(await files.checksums.afterCopy()), expected);
  }
});

Deno.test("a file is related to its table despite encoding and partitions", () => {
  const files = {
    "é-1": "@0p@002d1.CSV",
    "e-1": "e@002d1.CSV",
    "表": "@8868.ARZ",
    con: "con@@@.CSV",
    t: "t#P#p0.MYD",
  };
  const find = tableFinder(Object.keys(files).map((name) => ({ schema: "a.b", name, engine: "" })));
  for (const [name, file] of Object.entries(files)) {
    assert.deepEqual(find(`a@002eb/${file}`).map((table) => table.name), [name]);
  }
});
