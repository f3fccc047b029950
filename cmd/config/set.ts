/**
 * `config set`: writes a setting that all nodes share into the configuration of each of them. All agents look first,
 * so that nothing is written anywhere where one of them would refuse it.
 */
import { readWanted } from "../../agent/config/config_edit.ts";
import { describeChange, describeWaiting } from "../../agent/config/config_change.ts";
import { decodeSetting, type SettingAnswer } from "../../agent/rpc/wire_set.ts";
import { nodesOf, unreachableAgent } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { Cluster, Programs, Surroundings } from "../ports.ts";
import type { ConfigCommand } from "./command.ts";

type SetCommand = ConfigCommand & { readonly kind: "set" };

type Told =
  | { readonly id: string; readonly answer: SettingAnswer }
  | { readonly id: string; readonly failed: CommandError };

/** The runner of the command. */
export async function setSetting(command: SetCommand, around: Surroundings): Promise<Outcome> {
  const { key, value, all, yes, dryRun, common } = command;
  // Before anything that was typed leaves this host.
  const wanted = readWanted(key, value);
  if ("refused" in wanted) {
    throw new CommandError(wanted.refused, {
      next: "see what is in use with xenon config show",
    });
  }
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, all ? "all" : undefined, factsDeadlineMs(common));
  const deadlineMs = changeDeadlineMs(common);
  const tell = (id: string, write: boolean) =>
    tellOne(cluster, id, { params: { key, value, write }, deadlineMs });
  const looks = await Promise.all(ids.map((id) => tell(id, false)));
  const failures = looks.flatMap((told) => "failed" in told ? [told] : []);
  if (failures.length > 0) throw nothingChanged(key, failures);
  const seen = looks.flatMap((told) => "answer" in told ? [told] : []);
  const due = seen.filter(({ answer }) => answer.from !== answer.to);
  const lines = seen.map(({ id, answer }) => `${id} ${lineOf(answer)}\n`).join("");
  if (dryRun || due.length === 0) return success(lines);
  if (!yes) await agree(around.programs, `${lines}Write it? (yes/no) `);
  const { written, failed } = await writeEach(due.map(({ id }) => id), (id) => tell(id, true));
  const [one] = due;
  const waits = describeWaiting(one === undefined ? [] : [one.answer]);
  const outcome = success(
    `${yes ? lines : ""}${written.length === 0 ? "" : `Written on ${written.join(", ")}\n`}` +
      (waits === null || written.length === 0 ? "" : `${waits}; one node after the other\n`),
  );
  if (failed === null) return outcome;
  const without = due.map(({ id }) => id).filter((id) => !written.includes(id)).join(", ");
  const message = `Cannot set ${key} on all nodes, ${without} ${
    without.includes(",") ? "have" : "has"
  } the former value: ${failed.message}`;
  const next = "correct that and say the same command again: it goes on with those that lack it";
  return withFailure(outcome, new CommandError(message, { next }));
}

function lineOf(answer: SettingAnswer): string {
  return answer.from === answer.to
    ? `${answer.key}: ${JSON.stringify(answer.to)} already`
    : describeChange(answer);
}

/** Stops at the first one that does not do it. */
async function writeEach(
  ids: readonly string[],
  write: (id: string) => Promise<Told>,
): Promise<{ readonly written: readonly string[]; readonly failed: CommandError | null }> {
  const written: string[] = [];
  for (const id of ids) {
    const told = await write(id);
    if ("failed" in told) return { written, failed: told.failed };
    written.push(id);
  }
  return { written, failed: null };
}

async function tellOne(
  cluster: Cluster,
  id: string,
  how: { readonly params: Readonly<Record<string, unknown>>; readonly deadlineMs: number },
): Promise<Told> {
  const answer = await cluster.call(id, { method: "node.set", ...how });
  if (answer.kind === "silent") return { id, failed: unreachableAgent(id, answer) };
  const decoded = answer.kind === "answered" ? decodeSetting(answer.result) : null;
  if (decoded !== null) return { id, answer: decoded };
  const because = answer.kind === "refused" ? answer.because : "its answer is not understood";
  const next = "correct that on its host";
  return { id, failed: new CommandError(`${id}: ${because}`, { next }) };
}

function nothingChanged(
  key: string,
  failures: readonly { readonly id: string; readonly failed: CommandError }[],
): CommandError {
  const details = failures.map(({ failed }) => `- ${failed.message}`);
  const message = `Cannot set ${key}, and nothing was changed: see the reasons above`;
  const next =
    "correct them (an agent that does not know the word needs an update), then say it again";
  return new CommandError(message, { next, details });
}

async function agree(programs: Programs, question: string): Promise<void> {
  const setup = await programs.openSetup();
  const next = "say --yes if that is what you want, or --dry-run to look only";
  if (!setup.interactive) throw new CommandError("Cannot ask as this is no terminal", { next });
  if (/^y(es)?$/i.test(await setup.ask(question))) return;
  throw new CommandError("Nothing was changed", { next });
}
