import assert from "node:assert/strict";
import { type Cut, cutOf } from "./tail.ts";
import { endOfLog, fakeBinaryLog, type FakeTransaction } from "../../tests/fakes/binary_log.ts";
import { formatLine, parse } from "../gtid.ts";

const uuid = "11111111-1111-1111-1111-111111111111";
const other = "22222222-2222-2222-2222-222222222222";
const marker = "cccccccc-cccc-cccc-cccc-cccccccccccc";

Deno.test("cutOf() truncates only a contiguous tail of errant transactions", () => {
  const all = [logged(4), logged(5), logged(6, "ddl")];
  assert.deepEqual(cut(all, ""), "nothing");
  assert.deepEqual(cut(all, `${uuid}:6`), `${uuid}:6 at 3`);
  assert.deepEqual(cut(all, `${uuid}:5-6`), `${uuid}:5-6 at 2`);
  // Crash recovery removes a partial transaction anyway.
  assert.deepEqual(cut([...all, logged(7, "torn")], `${uuid}:6-7`), `${uuid}:6-7 at 3`);
  // The agent commits empty transactions and term markers.
  assert.deepEqual(cut([...all, logged(7, "empty")], `${uuid}:6-7`), `${uuid}:6-7 at 3`);
  const marked = [...all, { gtid: `${marker}:3`, ends: "empty" }, logged(7)] as const;
  assert.deepEqual(cut(marked, `${uuid}:6-7`), `${uuid}:6-7,${marker}:3 at 3`);
  assert.deepEqual(cut(marked, `${uuid}:7`), `${uuid}:7 at 5`);
  for (
    const [extra, transactions, because] of [
      [`${uuid}:5`, all, /not at the end of its binary log/],
      [`${uuid}:2-6`, all, /not at the end of its binary log/],
      [`${uuid}:6,${other}:1`, all, /not at the end of its binary log/],
      [`${uuid}:6-7`, [...all, logged(7, "firm")], /:7 cannot be undone: .*MyISAM/],
      [`${uuid}:6-7`, [...all, logged(7, "firmDdl")], /:7 cannot be undone/],
      [`${uuid}:6-8`, [...all, logged(7, "torn"), logged(8)], /:7 cannot be undone: .*complete/],
    ] as const
  ) assert.match(cut(transactions, extra), because);
});

Deno.test("cutOf() refuses a log that the server closed", () => {
  const bytes = fakeBinaryLog({ transactions: [logged(4)], closed: true });
  assert.match(
    shown(cutOf(endOfLog(bytes), parse(`${uuid}:4`)), []),
    /closed or recovered its binary log/,
  );
});

Deno.test("cutOf() refuses a log whose in-use flag crash recovery has cleared", () => {
  const bytes = fakeBinaryLog({ transactions: [logged(4)], inUse: false });
  assert.match(shown(cutOf(endOfLog(bytes), parse(`${uuid}:4`)), []), /recovered it/);
});

function logged(number: number, ends: FakeTransaction["ends"] = "innodb"): FakeTransaction {
  return { gtid: `${uuid}:${number}`, ends };
}

function cut(transactions: readonly FakeTransaction[], extra: string): string {
  const contents = endOfLog(fakeBinaryLog({ before: [`${uuid}:1-3`], transactions }));
  return shown(
    cutOf(contents, parse(extra), parse(`${marker}:1-9`)),
    contents.last.map(({ at }) => at),
  );
}

function shown(cut: Cut, places: readonly number[]): string {
  if (cut.kind === "refused") return cut.because;
  if (cut.kind === "nothing") return "nothing";
  return `${formatLine(cut.gtids)} at ${places.indexOf(cut.at) + 1}`;
}
