import assert from "node:assert/strict";
import { followerFacts, followerWith } from "../../../../tests/fakes/mysql_server.ts";
import type { ReplicationFacts, ServerFacts } from "../../../../mysql/facts/facts.ts";
import { parseSysvars } from "../../../../mysql/sql/sysvars.ts";
import { completeView, serverViewOf, unreachableView, type ViewContext } from "./view.ts";

const context: ViewContext = {
  at: 100,
  incarnation: null,
  errant: "",
  caughtUp: false,
  sourceLost: false,
  blocked: false,
  ineligible: null,
  before: { applying: null },
};
const open: ServerFacts = { ...followerFacts, superReadOnly: false, readOnly: false };

Deno.test("only a server without read-only flags and offline_mode is writable for clients", () => {
  const seen = (flags: Partial<ServerFacts>) => {
    const view = serverViewOf({ ...open, ...flags }, context);
    return [view.superWritable, view.writable];
  };
  assert.deepEqual(seen({}), [true, true]);
  assert.deepEqual(seen({ readOnly: true }), [true, false]);
  assert.deepEqual(seen({ offlineMode: true }), [true, false]);
  assert.deepEqual(seen({ readOnly: true, superReadOnly: true }), [false, false]);
});

Deno.test("the binary log end has the time of its poll, and is unknown without a response", () => {
  const view = serverViewOf(open, context);
  assert.equal(view.logEnd, "binlog.000001:4");
  assert.equal(view.logEndAt, 100);
  assert.equal(unreachableView(view, "unknown", "nobody may look").logEnd, null);
});

Deno.test("a view has the relay log position, and why the log cannot be read", () => {
  const seen = (replication: Partial<ReplicationFacts> | null) => {
    const { relayLog, relayLogLost } = serverViewOf(followerWith({ replication }), context);
    return [relayLog, relayLogLost];
  };
  const name = "/var/lib/mysql/relay";
  assert.deepEqual(seen(null), [null, null]);
  assert.deepEqual(seen({ relayLogFile: "relay.000012" }), [{ name, file: 12 }, null]);
  assert.deepEqual(seen({ relayLogFile: "db3-relay-bin.000005", relayLogSpace: 0 }), [
    { name, file: 5 },
    "its relay log relay does not contain db3-relay-bin.000005, which it was reading",
  ]);
  assert.deepEqual(seen({ applier: "stopped", applierErrorNumber: 13124 }), [
    { name, file: 2 },
    "its relay log cannot be read (error 13124)",
  ]);
});

Deno.test("a loss at startup is reported separately from the risk of the next restart", () => {
  const told = (durability: Partial<ServerFacts["durability"]>) => {
    const kept = { ...open.durability, syncRelayLog: 1, ...durability };
    const view = serverViewOf({ ...open, durability: kept }, context);
    return [view.relayLogDiscarded, view.processRestartForgets, view.hostRestartForgets]
      .map((reason) => reason?.split(" ")[0] ?? null);
  };
  assert.deepEqual(told({}), [null, null, null]);
  assert.deepEqual(told({ relayLogRecovery: true }), ["relay_log_recovery=ON", null, null]);
  assert.deepEqual(told({ syncRelayLog: 9 }), [null, null, "sync_relay_log=9"]);
  assert.deepEqual(told({ syncBinlog: 0 }), [null, null, "sync_binlog=0"]);
  const flush = "innodb_flush_log_at_trx_commit";
  assert.deepEqual(told({ flushLogAtTrxCommit: 2 }), [null, null, `${flush}=2`]);
  assert.deepEqual(told({ flushLogAtTrxCommit: 0 }), [null, `${flush}=0`, `${flush}=0`]);
});

Deno.test("unsafe replica settings count before they are applied", () => {
  const kept = { ...open.durability, syncRelayLog: 1 };
  const incarnation = { boot: "1", process: "1" };
  const view = serverViewOf({ ...open, durability: kept }, { ...context, incarnation });
  const told = (text: string) => {
    const { settings } = parseSysvars(text);
    const seen = completeView(view, settings, { errant: false, healthWarning: null });
    return seen.hostRestartForgets;
  };
  assert.equal(told(""), null);
  assert.equal(told("sync_relay_log=1;sync_binlog=default"), null);
  assert.equal(told("sql_mode=ANSI; sync_binlog=1000"), "slave-sysvars has sync_binlog=1000");
  assert.equal(told("SYNC_RELAY_LOG=default"), "slave-sysvars has sync_relay_log=DEFAULT");
  // It is left out, and the server has 1.
  assert.equal(told("innodb_flush_log_at_trx_commit=0"), null);
});

Deno.test("a replica counts as delayed only if nothing else makes it ineligible", () => {
  const delayed = followerWith({ replication: { delaySeconds: 60 } });
  assert.deepEqual(serverViewOf(delayed, context).ineligible, {
    name: "replica_delayed",
    seconds: 60,
  });
  assert.match(
    String(serverViewOf({ ...delayed, serverId: 0 }, context).ineligible),
    /server_id.*DELAY/,
  );
  const stopping = { ...context, ineligible: { name: "agent_stopping" } } as const;
  assert.match(String(serverViewOf(delayed, stopping).ineligible), /DELAY.*stopping/);
});

Deno.test("a promotion's own statement does not count as a replicated transaction", () => {
  const owning = (uuid: string) => serverViewOf({ ...followerFacts, owned: `${uuid}:1` }, context);
  assert.equal(owning(followerFacts.serverUuid).inTransaction, false);
  assert.equal(owning("4cf637e7-0392-11f2-8006-3e6487164afc").inTransaction, true);
});

Deno.test("only a failed TCP connection makes the source unreachable", () => {
  const seen = (receiverErrorNumber: number, before = context.before, sourceHost = "db1") => {
    const replication = { receiver: "connecting", receiverErrorNumber, sourceHost } as const;
    return serverViewOf(followerWith({ replication }), { ...context, before });
  };
  const refused = seen(2003);
  assert.equal(refused.sourceUnreachable, true);
  // A first attempt or a slow login, a failed name lookup, a lost connection, a rejected login.
  for (const error of [0, 2005, 2013, 1045]) {
    assert.equal(seen(error).sourceUnreachable, false, `error ${error}`);
  }
  assert.equal(seen(0, refused).sourceUnreachable, true);
  assert.equal(seen(0, refused, "db2").sourceUnreachable, false);
});
