/**
 * Checks for data that replication cannot deliver: a dump loaded with SET GTID_PURGED and without
 * binary logging, or binary logs that were purged too early. Pure.
 */
import { unreplicableSet } from "../../../raft/roles/peer_status.ts";
import { acknowledgedPart } from "../../../raft/data/committed.ts";
import { ineligibleReason } from "../../../raft/election/eligibility.ts";
import { answering } from "../../../raft/describe.ts";
import { gapToOthers } from "../../../raft/switchover/followable.ts";
import { memberOf } from "../../../raft/model/quorum.ts";
import { gtidFault, type Leader, type State } from "../../../raft/model/state.ts";
import { type Config, EMPTY_POSITION, type Position } from "../../../raft/model/types.ts";
import { position } from "../../schemas/positions.ts";
import type { Finding } from "../registry/finding.ts";
import { rebuildRemedy } from "./remedies.ts";
import { truncate } from "../../../lib/text.ts";
import { commands } from "../registry/commands.ts";

/** It names no command, because none may run before the operator has copied them. */
const copyAndRebuild = "copy these transactions to the primary, and only then rebuild this " +
  "server, as docs/snapshots.md describes";

const saveAndRebuild = {
  fix: 'run "xenon mysql rebuildme --force", which saves them to files, then apply the ' +
    "missing ones to the primary as new transactions",
  command: commands.rebuild({ force: true }),
};

/** The leader checks its replicas, and a diverged node itself. `purged` is the local gtid_purged. */
export function* checkData(config: Config, state: State, purged: string): Iterable<Finding> {
  if (state.role === "leader") return yield* checkReplicas(config, state);
  const fault = gtidFault(state.durable);
  if (fault?.name === "binlog_closed") {
    const message = "writes since MySQL closed its binary log may exist ONLY ON THIS SERVER, " +
      "without GTIDs; its error log has the time";
    const fix = "copy the rows that the primary lacks, then run " +
      '"xenon mysql rebuildme --force", which keeps the old data';
    return yield { name: "only_copy", message, fix, command: commands.rebuild({ force: true }) };
  }
  if (fault?.name === "server_reverted") {
    if (!state.durable.reverted?.wasWritable) return;
    const message = "it may have been writable after it went back in time, so writes of that " +
      "moment may exist ONLY ON THIS SERVER, or on a replica that was behind";
    const fix = `${saveAndRebuild.fix}, and run "xenon cluster verify"`;
    return yield { name: "only_copy", message, ...saveAndRebuild, fix };
  }
  const reused = ineligibleReason(config, state);
  if (reused?.name === "gtids_reused") {
    const message = `a rebuild would remove the only copy of ${shortened(reused.transactions)}, ` +
      "even if the primary has these GTIDs";
    return yield { name: "only_copy", message, fix: copyAndRebuild };
  }
  if (fault !== null) {
    const message = "writes since the reset of its GTID history may exist ONLY ON THIS SERVER, " +
      "because replicas skip reused GTIDs";
    return yield { name: "only_copy", message, ...saveAndRebuild };
  }
  if (state.role !== "follower" || state.invalid?.kind !== "extra") return;
  const { positions } = config;
  const { set } = state.invalid;
  const acknowledged = acknowledgedPart(config, state.durable, set);
  const unlogged = positions.subtract(set, positions.subtract(set, position(purged)));
  if (acknowledged !== EMPTY_POSITION) {
    const message = `a rebuild would remove the only copy of ${shortened(acknowledged)}`;
    yield { name: "only_copy", message, fix: copyAndRebuild };
  } else if (unlogged !== EMPTY_POSITION) {
    const message = `ONLY THIS SERVER has the data of ${shortened(unlogged)}, which is in no ` +
      "binary log, for example after loading a dump with SET GTID_PURGED";
    const fix = "before a rebuild, dump it with --set-gtid-purged=OFF and load it into the primary";
    yield { name: "only_copy", message, fix };
  }
}

function* checkReplicas(config: Config, state: Leader): Iterable<Finding> {
  const replicas = answering(config, state).filter((id) => {
    if (memberOf(state.durable.membership, id)?.kind === "witness") return false;
    // An agent knows no GTID set until its server has responded once.
    const { serverDown, position } = state.replies[id] ?? {};
    return !serverDown || position !== EMPTY_POSITION;
  });
  const voters = replicas.filter((id) => memberOf(state.durable.membership, id)?.kind === "voter");
  for (const [set, ids] of Map.groupBy(voters, (id) => unreplicableSet(config, state, id))) {
    // The command is for the replicas, which report it themselves.
    const { command: _, ...finding } = purgedOnPrimary(ids.join(" and "), set, config.id);
    if (set !== EMPTY_POSITION) yield finding;
  }
  for (const id of replicas) {
    const gap = gapToOthers(config, state, id);
    if (gap === null || unreplicableSet(config, state, id) !== EMPTY_POSITION) continue;
    const message = `${id} could not replicate from ${gap.source} after a failover, because it ` +
      "lacks transactions that are not in the binary log there";
    yield { name: "transactions_out_of_reach", message, fix: "let it catch up" };
  }
}

export function purgedOnPrimary(replicas: string, set: Position, primary: string): Finding {
  const message = `${replicas} can never get ${shortened(set)} by replication, because it is in ` +
    `gtid_purged on ${primary}`;
  return { name: "transactions_out_of_reach", message, ...rebuildRemedy("", primary) };
}

function shortened(set: Position): string {
  return truncate(set, 120);
}
