/**
 * `config set`: writes a shared setting into the configuration of each node. All agents validate it
 * first, so nothing is written if any of them would refuse it.
 */
import { readWanted } from "../../agent/config/config_edit.ts";
import { formatValue } from "../../agent/config/config_key.ts";
import { displayName, findSetting } from "../../agent/config/config_schema.ts";
import { describeSettingChange, describeWaiting } from "../../agent/config/setting_changes.ts";
import {
  type AgentCall,
  callEach,
  callPeer,
  isUnreachable,
} from "../../agent/transport/rpc/calls.ts";
import type { SettingAnswer } from "../../agent/schemas/node.ts";
import { failuresIn, valuesIn } from "../../procedures/calls.ts";
import { gather } from "../../procedures/gather.ts";
import { changeDeadlineMs, openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, success, withFailure } from "../exit.ts";
import type { Cluster } from "../ports.ts";

export const setCommand = command({
  name: "set",
  description: "Write a cluster-wide setting into the configuration, after confirmation",
  examples: [
    "xenon config set log.level DEBUG",
    "xenon config set raft.election-timeout 3s --cluster",
  ],
  options: (line) =>
    line.argument("<key>", "The setting, such as raft.election-timeout")
      .argument("<value>", "The value, such as 3s, 7d, 50GB or a,b")
      .option("--cluster", "On every node of the cluster, or on none if one refuses", false)
      .option("--dry-run", "Only show what would change", false)
      .option("--yes", "Do not ask for confirmation", false),
  async run(context, { cluster: all, yes, dryRun }, [key, value]) {
    // Validate first, so that a secret is never sent to other hosts.
    const wanted = readWanted(key, value);
    if ("refused" in wanted) {
      throw new CommandError(wanted.refused, {
        next: "list the settings with xenon config show",
      });
    }
    const cluster = await openCluster(context);
    const ids = all
      ? await requireAllMembers(cluster, key, queryDeadlineMs(context))
      : [cluster.local];
    const deadlineMs = changeDeadlineMs(context);
    const call = (write: boolean) =>
      ({ method: "node.set", params: { key, value, write }, deadlineMs }) as const;
    const previews = await callEach(cluster, ids, call(false));
    const failures = failuresIn(previews);
    if (failures.length > 0) {
      throw nothingChanged(key, failures, "correct them, then try again");
    }
    const answers = valuesIn(previews);
    const due = answers.filter(({ from, to }) => from !== to);
    const warning = wanted.warning === undefined ? "" : `warning: ${wanted.warning}\n`;
    const lines = warning + answers.map((preview) => `${preview.id} ${lineOf(preview)}\n`).join("");
    if (dryRun || due.length === 0) return success(lines);
    if (!yes) {
      const next = "pass --yes to confirm, or --dry-run to preview";
      await requireConfirmation(context, {
        question: `${lines}Write it?`,
        withoutTerminal: "refuse",
        next,
      });
    }
    const { written, failed } = await writeEach(cluster, due.map(({ id }) => id), call(true));
    const waits = describeWaiting(due.slice(0, 1));
    const outcome = success(
      `${yes ? lines : ""}${written.length === 0 ? "" : `Written on ${written.join(", ")}\n`}` +
        (waits === null || written.length === 0 ? "" : `${waits}; restart one node at a time\n`),
    );
    if (failed === null) return outcome;
    const without = due.map(({ id }) => id).filter((id) => !written.includes(id));
    const subject = `${without.join(", ")} ${without.length > 1 ? "have" : "has"}`;
    const message = `Cannot set ${key} on all nodes, ${subject} the old value: ${failed}`;
    const next = "correct that and repeat the command: it skips nodes that have the value";
    return withFailure(outcome, new CommandError(message, { next }));
  },
});

/** Refuses without waiting for the deadline of a change, because writes may be blocked meanwhile. */
async function requireAllMembers(
  cluster: Cluster,
  key: string,
  deadlineMs: number,
): Promise<readonly string[]> {
  const { nodes } = await gather(cluster, deadlineMs);
  const down = nodes.filter((node) => "failed" in node && isUnreachable(node.failed));
  if (down.length === 0) return nodes.map(({ id }) => id);
  const next =
    "repeat the command once all members respond (--timeout waits longer); until then, " +
    "run it without --cluster on each host that needs the value now, such as the primary";
  throw nothingChanged(key, failuresIn(down), next);
}

function lineOf(answer: SettingAnswer): string {
  return answer.from === answer.to
    ? `${displayName(answer.key)}: already ${formatValue(answer.to ?? "", findSetting(answer.key))}`
    : describeSettingChange(answer);
}

/** Stops at the first failure. */
async function writeEach(
  cluster: Cluster,
  ids: readonly string[],
  call: AgentCall<"node.set">,
): Promise<{ readonly written: readonly string[]; readonly failed: string | null }> {
  const written: string[] = [];
  for (const id of ids) {
    const reply = await callPeer(cluster, id, call);
    if ("failed" in reply) return { written, failed: `${id}: ${reply.failed.message}` };
    written.push(id);
  }
  return { written, failed: null };
}

function nothingChanged(key: string, failures: readonly string[], next: string): CommandError {
  const details = failures.map((failure) => `- ${failure}`);
  const message = `Cannot set ${key}, and nothing was changed: see the reasons above`;
  return new CommandError(message, { next, details });
}
