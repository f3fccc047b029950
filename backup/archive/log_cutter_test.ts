import assert from "node:assert/strict";
import fc from "fast-check";
import { formatLine, parse, subtract } from "../../mysql/gtid.ts";
import { fakeBinaryLog } from "../../tests/fakes/binary_log.ts";
import { upTo, uuid } from "../../tests/fakes/catalog.ts";
import { contentOf, type Cut, LogCutter } from "./log_cutter.ts";
import { openLogFile } from "../../mysql/binary_log/files.ts";

/** Three files with the transactions 1-4, 5-8 and 9-12. A number is also the commit time. */
function writeLogs() {
  const directory = Deno.makeTempDirSync();
  const paths = [0, 4, 8].map((last) => {
    const transactions = [1, 2, 3, 4].map((
      n,
    ) => ({ gtid: `${uuid}:${last + n}`, at: last + n, ends: "innodb" } as const));
    const before = last === 0 ? [] : [upTo(last)];
    Deno.writeFileSync(
      `${directory}/${last}`,
      fakeBinaryLog({ before, transactions, closed: last < 8 }),
    );
    return `${directory}/${last}`;
  });
  return {
    directory,
    paths,
    [Symbol.dispose]: () => Deno.removeSync(directory, { recursive: true }),
  };
}

async function numbersIn(cut: Cut, path: string): Promise<readonly number[]> {
  await Deno.writeFile(path, ReadableStream.from(contentOf(cut)));
  using file = openLogFile(path);
  return [...file.transactions()].map(({ number }) => Number(number));
}

Deno.test("cuts hold exactly the wanted transactions, whatever was cut before", async () => {
  using logs = writeLogs();
  const cutter = new LogCutter();
  const all = Array.from({ length: 12 }, (_, index) => index + 1);
  await fc.assert(fc.asyncProperty(fc.subarray(all), fc.subarray(all), async (numbers, splitAt) => {
    let wanted = parse(numbers.map((number) => `${uuid}:${number}`).join());
    const found: number[] = [];
    for (let cut; (cut = cutter.next(logs.paths, wanted, splitAt)) !== null;) {
      const held = await numbersIn(cut, `${logs.directory}/cut`);
      assert.deepEqual([cut.firstAt, cut.lastAt], [held[0], held.at(-1)]);
      assert.deepEqual(cut.before, parse(upTo(cut.firstAt - 1)));
      assert.ok(!held.slice(1).some((at) => splitAt.includes(at)));
      found.push(...held);
      wanted = subtract(wanted, cut.gtids);
    }
    assert.deepEqual(found, numbers);
  }));
});

Deno.test("purged transactions do not hold up later ones", () => {
  using logs = writeLogs();
  const next = (last: number) => new LogCutter().next(logs.paths.slice(1), parse(upTo(last)));
  assert.equal(next(4), null);
  assert.equal(formatLine(next(12)!.gtids), `${uuid}:5-8`);
});

Deno.test("a file that was replaced under its name is read from the start", () => {
  using logs = writeLogs();
  const cutter = new LogCutter();
  const path = logs.paths[0]!;
  cutter.next([path], parse(upTo(2)));
  Deno.renameSync(logs.paths[1]!, path);
  assert.equal(formatLine(cutter.next([path], parse(`${uuid}:5-8`))!.gtids), `${uuid}:5-8`);
});
