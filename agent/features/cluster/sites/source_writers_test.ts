import assert from "node:assert/strict";
import type { Row } from "../../../../mysql/sql/rows.ts";
import { gtids, uuid } from "../../../../tests/fakes/standby.ts";
import { readWriters } from "./source_writers.ts";

interface Server {
  readonly variables?: Row;
  readonly channels?: readonly Row[];
  readonly binaryLog?: Row;
  /** The state of each member. */
  readonly group?: Readonly<Record<string, string>>;
  readonly status?: Readonly<Record<string, string>>;
}

const writable = { variables: { clients: 0, everyone: 0 } };

/** Its channel is stopped. */
function replicaOf(name: string, filters: Row = {}): Server {
  const source = {
    Source_Host: name,
    Source_Port: 3306,
    Source_UUID: uuid(name),
    Auto_Position: 1,
  };
  return {
    channels: [{ ...source, Replica_IO_Running: "No", Replica_SQL_Running: "No", ...filters }],
  };
}

function answer(name: string, server: Server, sql: string): readonly Row[] {
  const { variables, channels = [], binaryLog = {}, group = {}, status = {} } = server;
  if (sql.includes("REPLICA STATUS")) return channels;
  if (sql.includes("BINARY LOG STATUS")) return [binaryLog];
  if (sql.includes("GLOBAL STATUS")) {
    return Object.entries(status).map(([key, value]) => ({ Variable_name: key, Value: value }));
  }
  if (sql.includes("performance_schema")) {
    return Object.entries(group).map(([member, state]) => ({
      MEMBER_HOST: member,
      MEMBER_PORT: 3306,
      MEMBER_ID: uuid(member),
      MEMBER_STATE: state,
    }));
  }
  const readOnly = { reader: 0, clients: 1, everyone: 1 };
  return [{
    version: "8.4.2",
    uuid: uuid(name),
    executed: gtids(`${name}:1`),
    ...readOnly,
    ...variables,
  }];
}

/** The source is a, and f belongs to the standby. `blocking` names the server of each problem. */
async function writersOf(servers: Readonly<Record<string, Server>>) {
  const found = await readWriters("a:3306", ([name = ""]) => (sql) => {
    const server = servers[name];
    return server
      ? Promise.resolve(answer(name, server, sql))
      : Promise.reject(new Error("refused"));
  }, [uuid("f")]);
  return { ...found, blocking: found.problems.map(([name]) => name) };
}

Deno.test("the final position includes all servers of a ring, and their waiting commits", async () => {
  const b = { ...replicaOf("a"), variables: { owned: gtids("b:2#7") } };
  const { executed, problems, warnings } = await writersOf({ a: replicaOf("b"), b });
  assert.deepEqual([executed, problems, warnings], [gtids("a:1,b:1-2"), [], []]);
});

Deno.test("read_only without super_read_only causes only a warning", async () => {
  const { problems, warnings } = await writersOf({ a: { variables: { everyone: 0 } } });
  assert.deepEqual([problems.length, warnings.length], [0, 1]);
});

const group = { a: "ONLINE", b: "ONLINE" };
const galera = (state: string) => ({
  status: { wsrep_incoming_addresses: "a:3306,,b:3306", wsrep_cluster_status: state },
});
const obstacles: Record<string, [Record<string, Server>, blocking: string]> = {
  "a writable source": [{ a: writable }, "a"],
  "a reader of shared storage": [{ a: { variables: { reader: 1 } } }, "a"],
  "a writer behind stopped channels": [{ a: replicaOf("b"), b: replicaOf("c"), c: writable }, "c"],
  "an unreachable source of the source": [{ a: replicaOf("b") }, "b"],
  "another server at a source's address": [{
    a: replicaOf("b"),
    b: { variables: { uuid: uuid("c") } },
  }, "b"],
  "a writable group member": [{ a: { group }, b: { group, ...writable } }, "b"],
  "a source that left its group": [{ a: { group: { a: "ERROR" } } }, "a"],
  "a writable Galera member": [{ a: galera("Primary"), b: writable }, "b"],
  "a source outside Galera's primary component": [{ a: galera("non-Primary"), b: {} }, "a"],
  "a filter on a user schema": [{
    a: replicaOf("b", { Replicate_Ignore_DB: "mysql,system" }),
    b: {},
  }, "a"],
  "a binary log of only a system schema": [{ a: { binaryLog: { Binlog_Do_DB: "mysql" } } }, "a"],
};
for (const [obstacle, [servers, blocking]] of Object.entries(obstacles)) {
  Deno.test(`${obstacle} prevents a promotion`, async () => {
    assert.deepEqual((await writersOf(servers)).blocking, [blocking]);
  });
}

Deno.test("a channel from this cluster and ignored system tables prevent no promotion", async () => {
  const a = replicaOf("f", { Replicate_Wild_Ignore_Table: "mysql.%,sys.%" });
  assert.deepEqual((await writersOf({ a })).problems, []);
});
