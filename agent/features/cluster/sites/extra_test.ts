import assert from "node:assert/strict";
import { contains, formatLine, type GtidSet, parse } from "../../../../mysql/gtid.ts";
import { purposeUuid } from "../../../../mysql/sql/empty_transaction.ts";
import { requireVersion } from "../../../../mysql/version.ts";
import { freshDurable, type Upstream } from "../../../../raft/model/types.ts";
import { fakeConfig } from "../../../../tests/fakes/context.ts";
import { clusterUpstream, gtids, plainUpstream, uuid } from "../../../../tests/fakes/standby.ts";
import { findExtra } from "./extra.ts";

interface Local {
  readonly executed: string;
  readonly purged?: string;
  /** The statements in the binary log by their GTID; "" is an empty transaction. */
  readonly log?: Readonly<Record<string, string>>;
  readonly upstream?: Upstream;
}

function summary(server: string, executed: string, purged = "") {
  return {
    version: requireVersion("8.4.2"),
    executed: parse(gtids(executed)),
    purged: parse(gtids(purged)),
    variables: { server_uuid: uuid(server) },
    grants: [],
    schemas: [],
  };
}

/** Compares server b of cluster c with the source a, which has also replicated from f. */
async function compare({ executed, purged, log = {}, upstream }: Local, changes = {}) {
  const search = ({ wanted, found }: { wanted: GtidSet; found: (transaction: object) => void }) => {
    for (const [short, statement] of Object.entries(log)) {
      const gtid = gtids(short);
      const kind = statement === "" ? "harmless" : "data";
      if (contains(wanted, parse(gtid))) found({ gtid, kind, statement });
    }
  };
  const membership = { cluster: uuid("c"), access: { upstream } };
  const context = {
    config: fakeConfig(() => ({ replication: { user: "repl" } })),
    administration: { errant: { search } },
    store: { current: { durable: { ...freshDurable("member"), origin: uuid("b"), membership } } },
  } as unknown as Parameters<typeof findExtra>[0];
  const source = {
    ...summary("a", "a:1-5,f:1"),
    cluster: undefined,
    address: "east:3306",
    ...changes,
  };
  const { extra, accounts } = await findExtra(context, summary("b", executed, purged), source);
  return { extra: formatLine(extra), accounts };
}

Deno.test("markers, empty transactions and account changes are no data that the source lacks", async () => {
  const executed = `a:1-5,b:1-3,c:1-9,${purposeUuid(uuid("c"))}:1`;
  const log = {
    "b:1": "",
    "b:2": "CREATE USER 'repl_0123456789'@'%', 'xenon_agent_0123456789ab'@'localhost'",
    "b:3": "GRANT SELECT ON *.* TO `report`@`%`",
  };
  assert.deepEqual(await compare({ executed, log }), { extra: "", accounts: ["report"] });
});

Deno.test("writes, unreadable transactions and any GTID of the source's UUID are extra", async () => {
  const log = { "a:6": "", "b:3": "INSERT INTO audit VALUES ('DROP USER x')" };
  const { extra } = await compare({ executed: "a:1-6,b:1-3", purged: "b:1", log });
  assert.equal(extra, gtids("a:6,b:1-3"));
});

Deno.test("the purged transactions of a standby are accepted unless its source should have them", async () => {
  const executed = "a:1-6,b:1,d:1,f:1-2";
  const extraOf = async (upstream: Upstream, source = {}) =>
    (await compare({ executed, purged: executed, upstream }, source)).extra;
  assert.equal(await extraOf(plainUpstream), gtids("a:6,f:2"));
  assert.equal(await extraOf(plainUpstream, { address: "north:3306" }), gtids("a:6,d:1,f:2"));
  assert.equal(await extraOf(clusterUpstream, { cluster: clusterUpstream.cluster }), gtids("a:6"));
});
