/** The statements of `cluster release` and `--enable-gtid` for a server of one version. */
import { fakeChannel, fakeReplication } from "../fakes/replication.ts";
import { persistedQueries } from "../../agent/features/mysql/server/server_changes.ts";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { violationsQuery } from "../../mysql/facts/gtid_violations.ts";
import { gtidStep, gtidSteps } from "../../mysql/plans/plan_gtid_mode.ts";
import { cleanUpPrimary, releasePrimary, releaseReplica } from "../../mysql/plans/plan_release.ts";
import type { ServerChange } from "../../mysql/plans/plan_startup.ts";
import { has } from "../../mysql/capabilities.ts";
import type { Version } from "../../mysql/version.ts";

export function saidInRelease(version: Version): Readonly<Record<string, readonly string[]>> {
  const { semiSyncSource, semiSyncReplica } = dialectOf(version);
  const on = { enabled: true, active: true };
  const waiting = { waitPoint: "AFTER_SYNC", waitCount: 2, timeoutMs: 1, clients: 1 };
  const state = fakeReplication(1, {
    gtidMode: "OFF",
    enforceGtidConsistency: "OFF",
    channels: [fakeChannel(2)],
    semiSyncSource: { plugin: semiSyncSource.plugin, ...on, ...waiting },
    semiSyncReplica: { plugin: semiSyncReplica.plugin, ...on },
  }).server!;
  const startup = {
    version,
    persisted: has(version, "SET PERSIST") ? new Map([["super_read_only", "ON"]]) : null,
    written: new Map([["skip_slave_start", { value: "ON", file: "f", line: 1 }]]),
    file: "f",
    ownFile: null,
  };
  const facts = { state, startup, accounts: [] };
  const source = { host: "b", port: 3306 };
  const goal = {
    user: "r",
    password: "p",
    sslCa: "",
    createsAccount: true,
    semiSync: true,
    source,
  };
  return {
    "agent/features/mysql/server/server_changes.ts": Object.values(persistedQueries(version) ?? {}),
    "mysql/facts/gtid_violations.ts": [violationsQuery(version)].filter((sql) => sql !== null),
    "mysql/plans/plan_gtid_mode.ts": sqlOf(gtidSteps.flatMap((step) => gtidStep(facts, step))),
    "mysql/plans/plan_release.ts": sqlOf([
      ...releasePrimary(facts, goal),
      ...cleanUpPrimary(facts, { user: "r", inUse: [] }),
    ]),
    // A replica's plan has both SET PERSIST_ONLY and RESET PERSIST.
    "mysql/plans/plan_startup.ts": sqlOf(releaseReplica(facts, goal)),
  };
}

function sqlOf(changes: readonly ServerChange[]): readonly string[] {
  return changes.flatMap((change) => change.kind === "statement" ? [change.sql] : []);
}
