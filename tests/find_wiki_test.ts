/** What `backup find` prints for the transactions of MediaWiki, whose tables have no foreign keys. */
import assert from "node:assert/strict";
import type { Match } from "../backup/archive/find.ts";
import { findOutput } from "../cmd/backup/find_output.ts";
import { gtidOf } from "../mysql/binary_log/log_file.ts";
import {
  type Changes,
  type Commit,
  logOf,
  pools,
  preview,
  shapeOf,
  summaryOf,
  type ThreadAt,
} from "./fakes/workloads.ts";
import { Random } from "./sim/random.ts";

const minuteMs = 60_000;
const shapes = new Map<string, ReturnType<typeof shapeOf>>();

/** Such as "page:delete revision:delete*71". */
function changesOf(text: string): Changes {
  return text.split(" ").map((word) => {
    const [name = "", rows = 1] = word.split("*");
    if (!shapes.has(name)) shapes.set(name, shapeOf(`wiki.${name}`));
    return [shapes.get(name)!, Number(rows)];
  });
}

const revision = "text:insert content:insert comment:insert revision:insert slots:insert";
const afterEdit = [
  "recentchanges:insert",
  "user:update:user_editcount",
  "site_stats:update:ss_total_edits",
  "searchindex:update:si_text",
  "job:insert*2",
  "job:update:job_token",
  "job:delete",
];
const creation = [`page:insert ${revision} logging:insert`, "pagelinks:insert*150", ...afterEdit];
const edit = [`${revision} page:update:page_latest,page_len`, "pagelinks:delete*3", ...afterEdit];
const deletion = (revisions: number) =>
  changesOf(
    `archive:insert*${revisions} comment:insert logging:insert revision:delete*${revisions} page:delete`,
  );
const installation = ["user:insert", "site_stats:insert", `page:insert ${revision}`]
  .map((text, at): Commit => ({ at, thread: 1, changes: changesOf(text) }));

/** Pages are created at first, and edited later, in a few busy minutes. */
function edits(minutes: number, threadAt: ThreadAt, seed = 1): Commit[] {
  const random = new Random(seed);
  return Array.from({ length: 8 * minutes }).flatMap(() => {
    const at = minuteMs * (1 + 3 * random.below(minutes / 3)) + random.below(20_000);
    const thread = threadAt(at, random);
    return (at < 5 * minuteMs || random.chance(0.1) ? creation : edit)
      .map((text, step) => ({ at: at + 5 * step, thread, changes: changesOf(text) }));
  });
}

function find(table: string | null, ...lists: readonly Commit[][]) {
  const log = logOf([installation, ...lists]);
  const to = log.at(-1)!.at;
  const search = { from: to - 60 * minuteMs, to, table, created: [...shapes.values()] };
  const summary = summaryOf(search, installation, ...lists);
  const matches = log.slice(-20).map((one): Match => ({
    gtid: gtidOf(one),
    at: one.at,
    history: null,
    statement: "UPDATE rows in wiki.page",
    rows: { inserted: 0, updated: 1, deleted: 0, complete: true },
    tables: one.changes.length,
    reversible: true,
    serverVersion: "8.4.2",
  }));
  const { text = "" } = findOutput(
    { matches, limited: true, damage: [] },
    { catalog: null, primary: "searched", summary },
    to,
  );
  assert.match(text, /^Changes from /);
  assert.ok(text.trimEnd().split("\n").length <= 24, text);
  return { text, selections: summary.entries.flatMap(({ selection }) => selection ?? []) };
}

Deno.test("a wiki that is 18 minutes old gets one screen, and no command for its edits", () => {
  const jobRunner = Array.from({ length: 150 }).flatMap((_, job) =>
    ["job:update:job_token", "page:update:page_touched", "pagelinks:insert", "job:delete"]
      .map((text, step) => (
        { at: 17 * minuteMs + 20 * job + step, thread: 5, changes: changesOf(text) }
      ))
  );
  for (const [name, threadAt] of Object.entries(pools)) {
    for (const [seed, table] of [null, "page", "revision"].entries()) {
      const { text, selections } = find(table, edits(18, threadAt, seed + 1), jobRunner);
      assert.deepEqual(selections, [], `${name}\n${text}`);
      assert.match(text, /--min-rows/);
    }
  }
});

Deno.test("on a young wiki, the largest transaction is named, and an outstanding one has a command", () => {
  const traffic = edits(18, pools["a session for each request"]);
  for (const [revisions, commands] of [[71, 0], [500, 1]] as const) {
    const mistake = [{ at: 17 * minuteMs, thread: 9, changes: deletion(revisions) }];
    const gtid = gtidOf(
      logOf([installation, traffic, mistake]).find(({ thread }) => thread === 9)!,
    );
    for (const table of [null, "page", "revision"]) {
      const { text, selections } = find(table, traffic, mistake);
      assert.ok(text.includes(gtid), text);
      assert.equal(selections.length, commands, text);
    }
  }
});

Deno.test("the command for deleted pages selects their whole transactions", () => {
  for (const threadAt of [pools["a pool"], pools["a session for each request"]]) {
    const traffic = edits(90, threadAt);
    for (const threads of [[9], [9, 9, 9], [7, 8, 9], Array(40).fill(1_000)]) {
      const mistake = threads.map((thread, step) => (
        { at: 80 * minuteMs + 300 * step, thread, changes: deletion(71 - step) }
      ));
      for (const table of [null, "page", "revision", "archive"]) {
        const { text, selections } = find(table, traffic, mistake);
        assert.equal(selections.length, 1, text);
        const { split, ...selected } = preview(selections[0]!, installation, traffic, mistake);
        assert.deepEqual([selected.threads, split, selected.reasons], [threads, [], []], text);
      }
    }
  }
});

Deno.test("the steady updates of a young wiki's only connection get no command", () => {
  const changes = changesOf("objectcache:update:value");
  const cache = Array.from(
    { length: 20_000 },
    (_, step) => ({ at: 50 * step, thread: 5, changes }),
  );
  assert.deepEqual(find(null, cache).selections, []);
});
