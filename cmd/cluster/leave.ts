/**
 * `xenon cluster leave`: takes this node out of a cluster that it joined or bootstrapped by
 * mistake. Only the agent's state is reset; the MySQL data is unchanged.
 */
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { valuesIn } from "../../procedures/calls.ts";
import { openLocalCluster, readDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, success } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import type { Cluster, StoppedAgentState } from "../ports.ts";

export const leaveCommand = command({
  name: "leave",
  description: "Reset this node's cluster membership; its data is unchanged",
  examples: ["xenon cluster leave", "xenon cluster leave --yes"],
  options: (line) =>
    line.option("--yes", "Do not ask for confirmation", false)
      .option(
        "--force",
        "Leave even if other members are unreachable; only if they are permanently lost",
        false,
      ),
  async run(context, { yes, force }) {
    const found = await findConfig(context.env, context.config);
    const cluster = await openLocalCluster(context);
    using state = await context.services.openStoppedState(found);
    const self = cluster.local;
    if (state.cluster === null) return success(`${self} is not in a cluster: nothing to change\n`);
    await refuseIfStillMember(cluster, state, { force, deadlineMs: readDeadlineMs(context) });
    const others = state.members.filter((id) => id !== self);
    const of = others.length === 0 ? "no other members" : `other members: ${others.join(", ")}`;
    if (!yes) {
      await requireConfirmation(context, {
        question: `${self} will leave cluster ${state.cluster} (${of}). Type yes`,
        withoutTerminal: "refuse",
        accepts: (answer) => answer === "yes",
        next: "confirm with --yes",
      });
    }
    const kept = await state.forget();
    return success(
      `${self} left cluster ${state.cluster} (${of}). Its previous state is saved in ${kept}\n` +
        "MySQL was not changed. Start the agent; it only observes until you run " +
        `"xenon cluster add ${self}" on a member of the intended cluster\n`,
    );
  },
});

/** A cluster that still lists this node must remove it, because only that adjusts the quorum. */
async function refuseIfStillMember(
  cluster: Cluster,
  state: StoppedAgentState,
  { force, deadlineMs }: { readonly force: boolean; readonly deadlineMs: number },
): Promise<void> {
  const self = cluster.local;
  const others = state.members.filter((id) => id !== self);

  const answers = await callEach(cluster, others, {
    method: "node.introduce",
    params: {},
    deadlineMs,
  });
  const listing = valuesIn(answers).filter((answer) =>
    answer.cluster === state.cluster && answer.members.includes(self)
  ).map(({ id }) => id);
  if (listing.length > 0) {
    const members = listing.join(", ");
    throw new CommandError(
      `Cannot leave cluster ${state.cluster}: this node is still a member according to ${members}`,
      { next: `start this node's agent, then run xenon cluster remove ${self} on ${listing[0]}` },
    );
  }
  const unreachable = answers.filter((answer) => "failed" in answer).map(({ id }) => id);
  if (unreachable.length === 0 || force) return;
  const silent = unreachable.join(", ");
  throw new CommandError(
    `Cannot verify that cluster ${state.cluster} no longer needs this node: no response from ${silent}`,
    { next: "start those agents, or use --force if their hosts are permanently lost" },
  );
}
