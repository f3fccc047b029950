/**
 * `xenon cluster leave`: the way out of a cluster that this node should never have been in, such as one that was
 * founded by mistake. Only the agent forgets; the server's data stays as it is.
 */
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, FoundConfig, IdleState, Programs } from "../ports.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface LeaveRequest {
  /** Nobody is asked. */
  readonly yes: boolean;
  /** Members that do not answer count as gone for good. */
  readonly force: boolean;
  readonly deadlineMs: number;
}

/** Takes this node out of its cluster, unless that is alive and counts on it. */
export async function leaveCluster(
  cluster: Cluster,
  wish: LeaveRequest,
  { programs, found }: { readonly programs: Programs; readonly found: FoundConfig },
): Promise<Outcome> {
  using state = await programs.openIdleState(found);
  const self = cluster.local;
  if (state.cluster === null) return success(`${self} is in no cluster: nothing to change\n`);
  await refuseWhereNeeded(cluster, state, wish);
  const others = state.members.filter((id) => id !== self);
  const of = others.length === 0 ? "which has no other member" : `of ${others.join(", ")}`;
  if (!wish.yes) await ask(programs, `${self} leaves cluster ${state.cluster}, ${of}. Type yes: `);
  const kept = await state.forget();
  return success(
    `${self} left cluster ${state.cluster}, ${of}; its former state is in ${kept}\n` +
      "Its server is untouched. Start the agent, which only observes until you run " +
      `"xenon cluster add ${self}" on a member of the right cluster\n`,
  );
}

/** Whoever still counts on this node must take it out, as only that moves its vote. */
async function refuseWhereNeeded(
  cluster: Cluster,
  state: IdleState,
  { force, deadlineMs }: LeaveRequest,
): Promise<void> {
  const self = cluster.local;
  const others = state.members.filter((id) => id !== self);

  const answers = await Promise.all(others.map(async (id) => {
    const answer = await callAgent(cluster, id, {
      method: "node.introduce",
      params: {},
      deadlineMs,
    });
    if (answer.kind !== "answered") return { id, knows: null };
    const { cluster: its, members } = answer.result;
    return { id, knows: its === state.cluster && members.includes(self) };
  }));
  const counting = answers.filter(({ knows }) => knows === true).map(({ id }) => id);
  if (counting.length > 0) {
    throw new CommandError(
      `Cannot leave cluster ${state.cluster} as ${counting.join(", ")} still counts on this node`,
      { next: `start its agent, then run xenon cluster remove ${self} on ${counting[0]}` },
    );
  }
  const silent = answers.filter(({ knows }) => knows === null).map(({ id }) => id);
  if (silent.length === 0 || force) return;
  throw new CommandError(
    `Cannot tell whether cluster ${state.cluster} needs this node as ${
      silent.join(", ")
    } does not answer`,
    { next: "bring it back, or say --force where it is gone for good" },
  );
}

async function ask(programs: Programs, question: string): Promise<void> {
  const setup = await programs.openSetup();
  const next = "say --yes if that is what you want";
  if (!setup.interactive) throw new CommandError("Cannot ask as this is no terminal", { next });
  if (await setup.ask(question) !== "yes") throw new CommandError("Nothing was changed", { next });
}
