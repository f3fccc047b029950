/**
 * `xenon cluster leave`: takes this node out of a cluster that it joined or bootstrapped by
 * mistake. Only the agent's state is reset; the MySQL data is unchanged.
 */
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, FoundConfig, Programs, StoppedAgentState } from "../ports.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

export interface LeaveRequest {
  /** Skip the confirmation. */
  readonly yes: boolean;
  /** Treat unreachable members as permanently lost. */
  readonly force: boolean;
  readonly deadlineMs: number;
}

/** Fails if a running member still lists this node. */
export async function leaveCluster(
  cluster: Cluster,
  request: LeaveRequest,
  { programs, found }: { readonly programs: Programs; readonly found: FoundConfig },
): Promise<Outcome> {
  using state = await programs.openIdleState(found);
  const self = cluster.local;
  if (state.cluster === null) return success(`${self} is not in a cluster: nothing to change\n`);
  await refuseIfStillMember(cluster, state, request);
  const others = state.members.filter((id) => id !== self);
  const of = others.length === 0 ? "no other members" : `other members: ${others.join(", ")}`;
  if (!request.yes) {
    await confirm(programs, `${self} will leave cluster ${state.cluster} (${of}). Type yes: `);
  }
  const kept = await state.forget();
  return success(
    `${self} left cluster ${state.cluster} (${of}). Its previous state is saved in ${kept}\n` +
      "MySQL was not changed. Start the agent; it only observes until you run " +
      `"xenon cluster add ${self}" on a member of the intended cluster\n`,
  );
}

/** A cluster that still lists this node must remove it, because only that adjusts the quorum. */
async function refuseIfStillMember(
  cluster: Cluster,
  state: StoppedAgentState,
  { force, deadlineMs }: LeaveRequest,
): Promise<void> {
  const self = cluster.local;
  const others = state.members.filter((id) => id !== self);

  const answers = await Promise.all(others.map(async (id) => {
    const answer = await callPeer(cluster, id, {
      method: "node.introduce",
      params: {},
      deadlineMs,
    });
    if ("failed" in answer) return { id, listsSelf: null };
    const { cluster: theirCluster, members } = answer.ok;
    return { id, listsSelf: theirCluster === state.cluster && members.includes(self) };
  }));
  const listing = answers.filter(({ listsSelf }) => listsSelf === true).map(({ id }) => id);
  if (listing.length > 0) {
    throw new CommandError(
      `Cannot leave cluster ${state.cluster}: this node is still a member according to ${
        listing.join(", ")
      }`,
      { next: `start this node's agent, then run xenon cluster remove ${self} on ${listing[0]}` },
    );
  }
  const silent = answers.filter(({ listsSelf }) => listsSelf === null).map(({ id }) => id);
  if (silent.length === 0 || force) return;
  throw new CommandError(
    `Cannot verify that cluster ${state.cluster} no longer needs this node: no response from ${
      silent.join(", ")
    }`,
    { next: "start those agents, or use --force if their hosts are permanently lost" },
  );
}

async function confirm(programs: Programs, question: string): Promise<void> {
  const setup = await programs.openSetup();
  const next = "confirm with --yes";
  if (!setup.interactive) {
    throw new CommandError("Cannot ask for confirmation without a terminal", { next });
  }
  if (await setup.ask(question) !== "yes") {
    throw new CommandError("Nothing was changed", { next });
  }
}
