/** Statements that several plans and operations share. */
import { setLogBin } from "../sql/binary_logging.ts";
import { quoteString } from "../sql/quote.ts";
import { type Deadline, type Statement, statement, type ThreadCommand } from "./plan.ts";
import { dialectOfFacts, isAgentChannel, type ServerFacts } from "../facts/facts.ts";
import { formatAddress } from "../../lib/text.ts";

/**
 * Lets the agent change plugins and accounts. read_only stays on and still blocks clients. A list of
 * statements that also has `superReadOnlyOn` fails with `ApplierBusy` during a long transaction.
 */
export const superReadOnlyOff: Statement = statement(
  "SET GLOBAL super_read_only = OFF",
  "turn super_read_only off, keeping read_only on",
  { kind: "superReadOnlyOff" },
);

/** The same for a change that cannot wait for the applier, such as a plugin that commits depend on. */
export const superReadOnlyOffNow: Statement = { ...superReadOnlyOff, ignoresBusyApplier: true };

export const superReadOnlyOn: Statement = statement(
  "SET GLOBAL super_read_only = ON",
  "turn super_read_only back on",
);

/** Also turns super_read_only off. */
export const readOnlyOff: Statement = statement(
  "SET GLOBAL read_only = OFF",
  "make the server writable",
  {
    kind: "makeWritable",
  },
);

/** Applies to the "marker" statements that follow it, which share its connection. */
export const disableBinaryLog: Statement = statement(
  setLogBin(false),
  "disable binary logging for this session",
  { connection: "marker" },
);

/**
 * Wraps "marker" statements so that they are not written to the binary log. super_read_only rejects
 * changes even without logging, so it is turned off meanwhile.
 */
export function unlogged(
  { superReadOnly }: Pick<ServerFacts, "superReadOnly">,
  statements: readonly Statement[],
): readonly Statement[] {
  const changes = [disableBinaryLog, ...statements];
  return superReadOnly ? [superReadOnlyOff, ...changes, superReadOnlyOn] : changes;
}

/** Errors of INSTALL PLUGIN that mean the plugin is already loaded. */
export const alreadyInstalled: readonly number[] = [1125, 1968];

/** The error of INSTALL PLUGIN for a missing or unusable library. */
export const cannotOpenLibrary = 1126;

/** super_read_only must be off. */
export function installPlugin(
  { plugin, library }: { readonly plugin: string; readonly library: string },
  deadline: Deadline = "thread",
): Statement {
  const sql = `INSTALL PLUGIN ${plugin} SONAME ${quoteString(library)}`;
  return statement(sql, `install the plugin ${plugin}`, {
    deadline,
    allowedErrors: alreadyInstalled,
  });
}

const threadDescriptions: Readonly<Record<ThreadCommand, string>> = {
  startReceiver: "start the receiver",
  startApplier: "start the applier",
  startReplica: "start receiver and applier",
  stopReceiver: "stop the receiver",
  stopApplier: "stop the applier",
  stopReplica: "stop receiver and applier",
};

/**
 * Starts or stops replication threads. Plans must use this, so that `ReplicationThreads` does not
 * take the change for an operator's.
 */
export function threadStatement(
  facts: ServerFacts,
  kind: ThreadCommand,
  what = threadDescriptions[kind],
): Statement {
  return statement(dialectOfFacts(facts)[kind], what, { kind, deadline: "thread" });
}

/** The warning for a statement that removes or overwrites a default channel of the operator. */
export function channelWarning({ replication }: ServerFacts): Pick<Statement, "warning"> {
  if (replication === null || isAgentChannel(replication)) return {};
  const source = formatAddress(replication.sourceHost, replication.sourcePort);
  return {
    warning: `Removing the source ${source} from the default replication channel, which the ` +
      'cluster uses itself: to replicate from outside the cluster, run "xenon cluster follow"',
  };
}
