/** The SQL that xenon sends to a given release, by source file. */
import { remedyFor } from "../../agent/diagnosis/checks/variables.ts";
import { dataFilesQuery } from "../../mysql/buffer_pool/data_files.ts";
import { sizeQuery } from "../../backup/physical/clone/offer.ts";
import { fixedQuery } from "../../backup/physical/fixed_settings.ts";
import { settingsQueries } from "../../backup/temporary/server_settings.ts";
import { missingGrants } from "../../backup/physical/grants.ts";
import { acceptLargerTypes } from "../../backup/undo/decoder.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { readListenAddress } from "../../mysql/client/listen_address.ts";
import {
  sessionSettings,
  setSession,
  tableCreationSettings,
} from "../../mysql/client/session_settings.ts";
import { waitLonger } from "../../mysql/client/slow_logins.ts";
import {
  changeSource,
  type Dialect,
  dialectOf,
  repointStatements,
} from "../../mysql/sql/dialect.ts";
import { notesQuery, schedulerSourceQuery } from "../../mysql/plans/events.ts";
import { factQueries, namedSemiSyncQuery, shortPoll } from "../../mysql/facts/poll.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import { followerWith, statementsOf } from "../fakes/mysql_server.ts";
import { killPartialAppliers } from "../../mysql/replication/partial_transaction.ts";
import { installSource, semiSync, sourceOff } from "../../mysql/plans/primary_settings.ts";
import { enableSemiSync, tolerateRestarts } from "../../mysql/plans/plan_adopt.ts";
import * as shared from "../../mysql/plans/statements.ts";
import { applierQueries, useOneWorker } from "../../mysql/plans/plan_applier.ts";
import { follow } from "../../mysql/plans/plan_follow.ts";
import { rowWaitsQuery } from "../../mysql/plans/plan_blocking_sessions.ts";
import { preparePlan } from "../../mysql/plans/plan_prepare.ts";
import { givePassword } from "../../mysql/accounts/replication_account.ts";
import { replicationQueries } from "../../mysql/replication/state.ts";
import { sandboxOptionFile } from "../../sandbox/sandbox_options.ts";
import { readOnlyStartOptions } from "../../mysql/server/start_options.ts";
import { originsQuery } from "../../mysql/facts/inventory.ts";
import type { Version } from "../../mysql/version.ts";
import { objectStatements } from "./object_statements.ts";
import { saidInRelease } from "./release_statements.ts";
import { skipSettingColumns } from "../../mysql/replication/skip_settings.ts";
import { sharedLockClause } from "../../mysql/verify/checksum_sql.ts";
import { setExecMode } from "../../mysql/operations/table_repair.ts";
import { connectUpstream } from "../../mysql/plans/plan_upstream.ts";

const source = { host: "b", port: 3306, user: "repl", password: "p" };

export async function saidTo(
  version: Version,
): Promise<Readonly<Record<string, readonly string[]>>> {
  const dialect = dialectOf(version);
  const facts = newServer(version, dialect);
  const account = [{ user: "r", hasPassword: true, native: false }];
  const connecting = { receiver: "connecting", receiverErrorNumber: 2013 } as const;
  const receiverError = "reading initial communication packet";
  const silent = followerWith({ ...facts, replication: { ...connecting, receiverError } });
  return {
    "agent/diagnosis/checks/variables.ts": persisted(version),
    ...saidInRelease(version),
    "mysql/operations/table_repair.ts": [setExecMode(facts, "STRICT").sql],
    "backup/physical/clone/offer.ts": [sizeQuery(version)],
    "backup/physical/fixed_settings.ts": [fixedQuery],
    "backup/temporary/server_settings.ts": Object.values(settingsQueries(version)).filter((sql) =>
      sql !== null
    ),
    "backup/physical/grants.ts": grantsIn(
      missingGrants({ grants: [], account: "a@b", version }),
    ),
    "mysql/buffer_pool/data_files.ts": [dataFilesQuery(version)],
    "mysql/client/listen_address.ts": await heard((ask) => readListenAddress(ask), version),
    "mysql/client/session_settings.ts": [sessionSettings, tableCreationSettings].map(setSession),
    "backup/undo/decoder.ts": [acceptLargerTypes(version)],
    "mysql/client/slow_logins.ts": statementsOf(waitLonger(silent) ?? { kind: "done" })
      .map(({ sql }) => sql),
    "mysql/objects/definitions.ts": await objectStatements(version),
    "mysql/sql/dialect.ts": ownWords(dialect),
    "mysql/plans/events.ts": [notesQuery(version)]
      .flatMap((sql) => sql === null ? [] : [sql, schedulerSourceQuery]),
    "mysql/facts/poll.ts": [
      ...Object.values(factQueries(dialect)),
      namedSemiSyncQuery(whole(facts)) ?? "",
      shortPoll(whole(facts)),
    ],
    "mysql/replication/partial_transaction.ts": await heard((ask) => {
      const connection = { query: ask } as unknown as Connection;
      return killPartialAppliers(connection, { version, deadlineMs: 1 });
    }, version),
    "mysql/plans/primary_settings.ts": [
      ...installSource(facts, "thread"),
      ...semiSync(facts, 1),
      sourceOff(facts),
    ].map(({ sql }) => sql),
    "mysql/plans/plan_adopt.ts": [
      ...statementsOf(tolerateRestarts(facts, 1)),
      ...enableSemiSync(whole(facts), 1),
    ].map(({ sql }) => sql),
    "mysql/plans/plan_applier.ts": [
      ...Object.values(applierQueries(version)),
      useOneWorker(version),
    ]
      .filter((sql) => sql !== null),
    "mysql/plans/plan_follow.ts": followed(facts),
    "mysql/plans/plan_upstream.ts": connectUpstream(whole(facts), source).map(({ sql }) => sql),
    "mysql/plans/statements.ts": [
      shared.installPlugin(dialect.semiSyncSource),
      shared.installPlugin(dialect.semiSyncReplica),
      shared.superReadOnlyOff,
      shared.superReadOnlyOn,
      shared.disableBinaryLog,
    ].map(({ sql }) => sql),
    "mysql/plans/plan_blocking_sessions.ts": [rowWaitsQuery(version)],
    "mysql/plans/plan_prepare.ts": statementsOf(preparePlan(facts)).map(({ sql }) => sql),
    "mysql/accounts/replication_account.ts": givePassword(account, "p", version).map(({ sql }) =>
      sql
    ),
    "mysql/verify/checksum_sql.ts": [sharedLockClause(version, false)],
    "mysql/replication/skip_settings.ts": skipSettingColumns(version),
    "mysql/replication/state.ts": replicationQueries(version),
    "mysql/facts/inventory.ts": [originsQuery(version)].filter((sql) => sql !== null),
  };
}

/** A newly installed read-only server, without semi-sync plugins or a replication source. */
function newServer(version: Version, { semiSyncNames }: Dialect): ServerFacts {
  const { semiSyncSource } = followerWith({});
  return followerWith({
    version,
    semiSyncSource: { ...semiSyncSource, installed: false, spelling: semiSyncNames },
    semiSyncReplica: { installed: false, enabled: false, status: false },
    replication: null,
  });
}

function whole({ semiSyncSource, semiSyncReplica, ...facts }: ServerFacts): ServerFacts {
  const installed = true;
  return {
    ...facts,
    semiSyncSource: { ...semiSyncSource, installed },
    semiSyncReplica: { ...semiSyncReplica, installed },
  };
}

function followed(facts: ServerFacts): readonly string[] {
  return statementsOf(follow(facts, { source, acknowledge: true })).map(({ sql }) => sql);
}

function ownWords(dialect: Dialect): readonly string[] {
  const { version: _, semiSyncNames: __, persistReadOnly: persistClosed, ...rest } = dialect;
  const plain = Object.values(rest).filter((value) => typeof value === "string");
  const repoint = repointStatements(dialect.version, source);
  return [...plain, ...persistClosed, ...repoint, changeSource(dialect, source)];
}

/** The statements of `xenon doctor --fix`. */
function persisted(version: Version): readonly string[] {
  const line = { name: "sync_binlog", value: "1" };
  const place = {
    file: "f",
    ownFile: "o",
    ownLines: [],
    written: new Map(),
    persisted: new Set(""),
  };
  const { autoFix } = remedyFor({ ...line, live: true }, version, place);
  return autoFix?.kind === "statement" ? [autoFix.sql] : [];
}

/** The statements that are quoted in messages. */
function grantsIn(messages: readonly string[]): readonly string[] {
  return messages.flatMap((message) => /"(GRANT .*)"$/.exec(message)?.[1] ?? []);
}

type Ask = (sql: string) => Promise<readonly Readonly<Record<string, unknown>>[]>;

/** The queries that a function sends to a server that returns one plain row. */
async function heard(
  work: (ask: Ask) => Promise<unknown>,
  version: Version,
): Promise<readonly string[]> {
  const said: string[] = [];
  const row = { version: version.text, port: 1, bind_address: "*", skip_networking: 0, id: 1 };
  await work((sql) => {
    said.push(sql);
    return Promise.resolve([row]);
  });
  return said;
}

/** Options for the server program, from command lines and option files. */
export function optionsFor(version: Version): readonly string[] {
  const places = { socket: "s", dataDirectory: "d", pidFile: "p", errorLog: "e", bindAddress: "b" };
  const file = { ...places, version, serverId: 1, port: 1, asRoot: true, extraLines: [] };
  return [
    ...["", "semisync_master.so", "semisync_slave.so"].flatMap((libraries) =>
      readOnlyStartOptions(version, libraries)
    ),
    ...sandboxOptionFile(file).split("\n").filter((line) => /^\w/.test(line)),
  ];
}
