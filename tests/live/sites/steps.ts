/** Steps that the tests of standby clusters share. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../lab/cluster.ts";
import { waitForLeader } from "../../../lab/sites.ts";

/** A command may copy the data three times. */
const commandMs = 900_000;

/** Runs a command on a replica if there is one, and checks its exit code and output. */
export async function expectCommand(
  site: Cluster,
  args: readonly string[],
  { code = 0, output }: { readonly code?: number; readonly output: RegExp },
): Promise<string> {
  const leader = await waitForLeader(site);
  const { ended, stdoutTail, stderrTail } =
    await (site.nodes.find((node) => node !== leader) ?? leader).xenon(args, {
      deadlineMs: commandMs,
    });
  const text = stdoutTail + stderrTail;
  const matches = ended.how === "exit" && ended.code === code && output.test(text);
  assert.ok(
    matches,
    `Expected ${output} and exit code ${code}:\n${text}\n${
      site.nodes.map((node) => node.logTail()).join("\n")
    }`,
  );
  return text;
}

/** Waits until a server of `site` acknowledges a write of the writers of `writers`. */
export async function waitForWriteOn(site: Cluster, { ledger }: Cluster): Promise<void> {
  const before = ledger.acknowledged.length;
  const servers = site.nodes.map(({ mysql }) => mysql);
  await site.waitFor(
    () => ledger.acknowledged.slice(before).some(({ server }) => servers.includes(server)),
    "no write",
  );
}
