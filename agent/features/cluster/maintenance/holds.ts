/** "xenon mysql hold" and "xenon mysql release" on the agent of a replica. */
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";
import { describeDelay, describeHolds } from "../../../../mysql/replication/operator_holds.ts";
import type { Statement } from "../../../../mysql/plans/plan.ts";
import { clearDelay, resumeApplier } from "../../../../mysql/plans/plan_hold.ts";
import { memberOf } from "../../../../raft/model/quorum.ts";
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import type { Administration, Database } from "../../../ports.ts";
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import type { Watch } from "../../mysql/watch/watch.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { Params } from "../../../schemas/methods.ts";
import { threadStatement } from "../../../../mysql/plans/statements.ts";
import type { Context } from "../../context.ts";

const pollMs = 3_000;

export interface HoldOptions
  extends Pick<Context, "jobs" | "protocol" | "date" | "log" | "store" | "state"> {
  readonly database: Pick<Database, "poll">;
  readonly administration: Pick<Administration, "changeReplication">;
  readonly watch: Pick<Watch, "pollNow">;
}

export function holdMethods(options: HoldOptions): RpcMethods {
  return serve({
    "mysql.hold": (params) => hold(options, params),
    "mysql.release": (params) => release(options, params),
  });
}

async function hold(options: HoldOptions, { forMs, reason }: Params<"mysql.hold">) {
  const { store, log, date, state } = options;
  const { replication } = await replicaFacts(options);
  if (state().role !== "follower") {
    throw refusal("this node is the primary or is being elected; only a replica can be held");
  }
  if (replication === null) throw refusal("this server does not replicate yet");
  const { hold: before } = store.current.memory;
  const until = date() + forMs;
  await store.remember({ hold: { until, reason } });
  try {
    // An operator's UNTIL stops the applier where the operator wants it.
    await change(
      options,
      (facts) => facts.replication?.until ? [] : [threadStatement(facts, "stopApplier")],
    );
  } catch (error) {
    await store.remember({ hold: before });
    throw error;
  }
  const end = `${new Date(until).toISOString()} (${formatDuration(forMs)})`;
  log.write("warning", `An operator put the applier on hold until ${end}`, { reason });
  const manual = store.current.memory.threads?.applier === "operator" || replication.until;
  return {
    messages: [
      `The applier is on hold until ${end}, and this node is not promoted meanwhile`,
      manual
        ? 'It was stopped by hand before, so it stays stopped after that, until "xenon mysql release"'
        : 'It starts again then, or earlier with "xenon mysql release"',
    ],
  };
}

async function release(options: HoldOptions, request: Params<"mysql.release">) {
  const { store, log } = options;
  const facts = await replicaFacts(options);
  const held = describeHolds(facts) !== null;
  const delayed = describeDelay(facts);
  const clears = request.clearDelay && delayed !== null;
  const stays = delayed === null || clears
    ? []
    : [`The delay stays (${delayed}); "xenon mysql release --clear-delay" removes it`];
  if (!held && !clears) return { messages: ["Replication was not held", ...stays] };
  await change(options, (now) => [...clears ? clearDelay(now) : [], ...resumeApplier(now)]);
  const { threads } = store.current.memory;
  const receiver = threads?.receiver === "running" ? "running" : "stopped";
  const applier = threads?.applier === "running" ? "running" : "stopped";
  const delay = clears ? { delaySeconds: 0 } : {};
  await store.remember({
    hold: null,
    threads: threads === null ? null : { ...threads, receiver, applier, ...delay },
  });
  options.watch.pollNow();
  const done = `replication is released${clears ? ", and its delay is removed" : ""}`;
  log.write("warning", `Operator change: ${done}`, {});
  return { messages: [`The relay log is being applied: ${done}`, ...stays] };
}

async function replicaFacts(
  { protocol, state, database, jobs }: HoldOptions,
): Promise<ServerFacts> {
  if (protocol.witness) throw refusal("a witness has no MySQL server");
  if (memberOf(state().durable.membership, protocol.id) === undefined) {
    throw refusal("this node is not in a cluster, so the agent does not manage its replication");
  }
  const job = jobs().lockReason;
  if (job !== null) throw refusal(job);
  const look = await database.poll(pollMs);
  if (look.kind === "failed") throw refusal(`MySQL does not answer: ${look.message}`);
  return look.facts;
}

async function change(
  { administration, watch }: HoldOptions,
  plan: (facts: ServerFacts) => readonly Statement[],
): Promise<void> {
  await refusing(() => administration.changeReplication(plan));
  watch.pollNow();
}

function refusal(reason: string): RpcError {
  return new RpcError("refused", reason);
}
