/** Searches the logs and command output of a host cluster for its secrets. */
import assert from "node:assert/strict";
import { cloneAccount } from "../../../agent/jobs/copy_calls.ts";
import { Secret } from "../../../agent/config/secret.ts";
import type { HostsLab } from "./hosts_lab.ts";

const commandMs = 60_000;
/** Commands that an operator runs after a rebuild or backup. */
const questions = [
  ["cluster", "log"],
  ["cluster", "status", "-o", "json"],
  ["jobs", "list", "-o", "json"],
  ["mysql", "status"],
];

/** Asserts that no secret is in these texts, or in any log or response of the agents. */
export async function assertNothingTold(lab: HostsLab, seen: readonly string[]): Promise<void> {
  const told = [...seen, ...await tellingOf(lab)];
  for (const secret of secretsOf(lab)) {
    assert.deepEqual(told.filter((text) => text.includes(secret)), []);
  }
}

/** The root, replication, copy and writer passwords, and the cluster secret. */
function secretsOf({ directory, account }: HostsLab): readonly string[] {
  const [root = "", replication = "", rpc = ""] = ["root", "replication", "rpc"]
    .map((name) => Deno.readTextFileSync(`${directory}/${name}.secret`).trim());
  const copies = cloneAccount(new Secret(rpc)).password;
  const secrets = [root, replication, rpc, copies, account.password];
  if (secrets.includes("")) throw new Error("A secret of the lab is empty");
  return secrets;
}

/** The agents' logs, which include all job output and errors, and the commands' output. */
async function tellingOf({ nodes }: HostsLab): Promise<readonly string[]> {
  const logs = nodes.flatMap(({ logPath }) => Deno.readTextFileSync(logPath).split("\n"));
  const results = await Promise.all(
    nodes.flatMap((node) => questions.map((words) => node.xenon(words, commandMs))),
  );
  return [...logs, ...results.flatMap(({ stdoutTail, stderrTail }) => [stdoutTail, stderrTail])];
}
