/** Runs `xenon tls`. */
import { TLS_DIRECTORY, type TlsMode } from "../../agent/base/schemas/tls.ts";
import { nodesOf } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { withFailure } from "../calls/wait.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import type { CommonOptions, FactsForm } from "../options.ts";
import { printFacts } from "../output/facts.ts";
import type { CommandContext } from "../ports.ts";
import { writeAuthority, writeCertificate } from "./certificates.ts";
import type { TlsCommand } from "./command.ts";
import { callEachMember } from "./each_member.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

export async function runTls(command: TlsCommand, around: CommandContext): Promise<Outcome> {
  switch (command.kind) {
    case "init":
      await writeAuthority(command, around);
      return success(
        `Created a CA in ${command.dir}. Keep ca.key private: only xenon tls issue needs it.\n` +
          "Next: run xenon tls issue HOST for each host, then xenon tls enable\n",
      );
    case "issue": {
      const out = await writeCertificate(command, around);
      const host = command.names[0] ?? "";
      return success(
        `Wrote ca.pem, node.pem and node.key to ${out}, valid for ${command.days} days\n` +
          `On ${host} they belong in ${TLS_DIRECTORY}, readable only by the agent's user\n`,
      );
    }
    case "enable":
      return await changeMode("require", command.common, around);
    case "disable":
      return await changeMode("off", command.common, around);
    case "status":
      return await showStatus(command, around);
  }
}

/** Nodes in "prefer" mode can talk to nodes in either other mode, so all pass through it. */
async function changeMode(
  target: TlsMode,
  common: CommonOptions,
  around: CommandContext,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, "all", factsDeadlineMs(common));
  const action = target === "off" ? "disable" : "enable";
  const steps = [["prefer", false], ["prefer", true], [target, false], [target, true]] as const;
  const isDone = async (id: string) => {
    const call = {
      method: "tls.status",
      params: {},
      deadlineMs: changeDeadlineMs(common),
    } as const;
    const answer = await callPeer(cluster, id, call);
    return "ok" in answer && answer.ok.mode === target;
  };
  const done = await Promise.all(ids.map(isDone));
  // Turning TLS off on one node needs all others in "prefer" or "off", which `done` nodes are.
  const pending = ids.filter((_, index) => !done[index]);
  for (const [mode, write] of steps) {
    // Opened for each step, because this host's own configuration changes too.
    await callEachMember(await openCluster(common, around), pending, {
      call: {
        method: "tls.setMode",
        params: { mode, write },
        deadlineMs: changeDeadlineMs(common),
      },
      failure: `Cannot set tls.mode to "${mode}"`,
      retry: `xenon tls ${action}`,
    });
    if (write) {
      around.world.report(`tls.mode is "${mode}" on ${pending.join(", ") || "no further node"}`);
    }
  }
  const state = target === "off" ? "TLS is off" : "Mutual TLS is required";
  return success(`${state} on ${ids.join(", ")}\n`);
}

async function showStatus(
  { common, form }: { readonly common: CommonOptions; readonly form: FactsForm },
  around: CommandContext,
): Promise<Outcome> {
  const cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, "all", factsDeadlineMs(common));
  const call = { method: "tls.status", params: {}, deadlineMs: changeDeadlineMs(common) } as const;
  const date = (at: number | null) => at === null ? null : new Date(at).toISOString();
  const nodes = await Promise.all(ids.map(async (id) => {
    const answer = await callPeer(cluster, id, call);
    if ("failed" in answer) {
      return { id, mode: null, expires: null, caExpires: null, problems: [answer.failed.because] };
    }
    const { mode, expiresAt, caExpiresAt, problems } = answer.ok;
    return { id, mode, expires: date(expiresAt), caExpires: date(caExpiresAt), problems };
  }));
  const problems = nodes.flatMap(({ id, problems }) => problems.map((one) => `${id}: ${one}`));
  const day = (time: string | null) => time?.slice(0, "YYYY-MM-DD".length) ?? "";
  const table = {
    header: ["ID", "Mode", "Certificate expires", "CA expires"],
    rows: nodes.map((node) => [node.id, node.mode ?? "", day(node.expires), day(node.caExpires)]),
  };
  const failure = problems.length === 0 ? null : new CommandError("Mutual TLS has problems", {
    next: "correct what is listed above",
    details: problems,
  });
  return withFailure(
    printFacts({ table, value: { nodes } }, { form, world: around.world }),
    failure,
  );
}
