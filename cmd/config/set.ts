/**
 * `config set`: writes a shared setting into the configuration of each node. All agents validate it
 * first, so nothing is written if any of them would refuse it.
 */
import { displayName } from "../../agent/base/config/config_schema.ts";
import { readWanted } from "../../agent/base/config/config_edit.ts";
import { describeChange, describeWaiting } from "../../agent/base/config/running_config.ts";
import type { SettingAnswer } from "../../agent/base/schemas/node.ts";
import { nodesOf, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, CommandContext, Programs } from "../ports.ts";
import type { ConfigCommand } from "./command.ts";
import type { Input } from "../../agent/base/schemas/methods.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

type SetCommand = ConfigCommand & { readonly kind: "set" };

type Reply =
  | { readonly id: string; readonly answer: SettingAnswer }
  | { readonly id: string; readonly failed: CommandError };

export async function setSetting(command: SetCommand, around: CommandContext): Promise<Outcome> {
  const { key, value, all, yes, dryRun, common } = command;
  // Validate first, so that a secret is never sent to other hosts.
  const wanted = readWanted(key, value);
  if ("refused" in wanted) {
    throw new CommandError(wanted.refused, {
      next: "list the settings with xenon config show",
    });
  }
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, all ? "all" : undefined, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  // Older agents know only the released name of a key.
  const released = `${wanted.section}.${wanted.name}`;
  const set = (id: string, write: boolean) =>
    setOne(cluster, id, { params: { key: released, value, write }, deadlineMs });
  const previews = await Promise.all(ids.map((id) => set(id, false)));
  const failures = previews.flatMap((reply) => "failed" in reply ? [reply] : []);
  if (failures.length > 0) throw nothingChanged(key, failures);
  const seen = previews.flatMap((reply) => "answer" in reply ? [reply] : []);
  const due = seen.filter(({ answer }) => answer.from !== answer.to);
  const lines = seen.map(({ id, answer }) => `${id} ${lineOf(answer)}\n`).join("");
  if (dryRun || due.length === 0) return success(lines);
  if (!yes) await confirm(around.programs, `${lines}Write it? (yes/no) `);
  const { written, failed } = await writeEach(due.map(({ id }) => id), (id) => set(id, true));
  const [one] = due;
  const waits = describeWaiting(one === undefined ? [] : [one.answer]);
  const outcome = success(
    `${yes ? lines : ""}${written.length === 0 ? "" : `Written on ${written.join(", ")}\n`}` +
      (waits === null || written.length === 0 ? "" : `${waits}; restart one node at a time\n`),
  );
  if (failed === null) return outcome;
  const without = due.map(({ id }) => id).filter((id) => !written.includes(id)).join(", ");
  const message = `Cannot set ${key} on all nodes, ${without} ${
    without.includes(",") ? "have" : "has"
  } the old value: ${failed.message}`;
  const next = "correct that and repeat the command: it skips nodes that have the value";
  return withFailure(outcome, new CommandError(message, { next }));
}

function lineOf(answer: SettingAnswer): string {
  return answer.from === answer.to
    ? `${displayName(answer.key)}: already ${JSON.stringify(answer.to)}`
    : describeChange(answer);
}

/** Stops at the first failure. */
async function writeEach(
  ids: readonly string[],
  write: (id: string) => Promise<Reply>,
): Promise<{ readonly written: readonly string[]; readonly failed: CommandError | null }> {
  const written: string[] = [];
  for (const id of ids) {
    const reply = await write(id);
    if ("failed" in reply) return { written, failed: reply.failed };
    written.push(id);
  }
  return { written, failed: null };
}

async function setOne(
  cluster: Cluster,
  id: string,
  how: { readonly params: Input<"node.set">; readonly deadlineMs: number },
): Promise<Reply> {
  const answer = await callPeer(cluster, id, { method: "node.set", ...how });
  if ("failed" in answer && isUnreachable(answer.failed)) {
    return { id, failed: unreachableAgent(id, answer.failed) };
  }
  if ("ok" in answer) return { id, answer: answer.ok };
  const next = "correct that on its host";
  return { id, failed: new CommandError(`${id}: ${answer.failed.because}`, { next }) };
}

function nothingChanged(
  key: string,
  failures: readonly { readonly id: string; readonly failed: CommandError }[],
): CommandError {
  const details = failures.map(({ failed }) => `- ${failed.message}`);
  const message = `Cannot set ${key}, and nothing was changed: see the reasons above`;
  const next = "correct them (upgrade any agent that does not support the command), then try again";
  return new CommandError(message, { next, details });
}

async function confirm(programs: Programs, question: string): Promise<void> {
  const setup = await programs.openSetup();
  const next = "pass --yes to confirm, or --dry-run to preview";
  if (!setup.interactive) {
    throw new CommandError("Cannot ask for confirmation without a terminal", { next });
  }
  if (/^y(es)?$/i.test(await setup.ask(question))) return;
  throw new CommandError("Nothing was changed", { next });
}
