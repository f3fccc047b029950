/** `xenon report`: one archive about all reachable members, without secrets or row values. */
import { callPeer } from "../agent/transport/rpc/calls.ts";
import { redactingCluster } from "../agent/diagnosis/cluster/redaction.ts";
import type { StatusResult } from "../agent/diagnosis/cluster/gather.ts";
import { plural } from "../lib/text.ts";
import { openCluster, queryDeadlineMs } from "./calls/connect.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import { command, type Declaration } from "./command.ts";
import { exitCodes, type Outcome } from "./exit.ts";
import type { Cluster, CommandContext } from "./ports.ts";
import { encodeLeadershipRecord } from "../agent/schemas/history.ts";
import { encodeResult } from "../agent/schemas/methods.ts";

type RunCommand = (args: readonly string[], context: CommandContext) => Promise<Outcome>;

/** A file of the archive, or why it is missing. */
type Item = { readonly path: string } & ({ readonly text: string } | { readonly missing: string });

const commandFiles = {
  "versions.txt": ["version", "--all"],
  "status.txt": ["cluster", "status"],
  "why.txt": ["why"],
  "history.txt": ["history"],
  "disturbances.txt": ["history", "disturbances"],
  "agents.log": ["cluster", "log"],
};

const agentFiles = {
  "status.json": "node.status",
  "history.json": "node.history",
  "settings.json": "node.settings",
  "jobs.json": "jobs.list",
} as const;

const serverFiles = {
  "variables.json": "node.variables",
  "rewinds.json": "node.takenBack",
} as const;

export function reportCommand(runCommand: RunCommand): Declaration {
  return command({
    name: "report",
    description: "Write status, history, settings and logs of all members to an archive",
    examples: ["xenon report", "xenon report /tmp/outage.tar.gz"],
    options: (line) => line.argument("[file]", "The archive; default: xenon-report-TIME.tar.gz"),
    async run(context, _options, [file]) {
      const cluster = redactingCluster(await openCluster(context));
      const deadlineMs = queryDeadlineMs(context);
      const { nodes } = await gatherAnywhere(cluster, deadlineMs);
      const items = (await Promise.all([
        commandOutputs(runCommand, context, cluster),
        ...nodes.map((node) => memberFiles(cluster, node, deadlineMs)),
      ])).flat();
      const missing = items.map((item) =>
        "missing" in item ? `${item.path}: ${item.missing}\n` : ""
      ).join("");
      const files = items.filter((item) => "text" in item);
      if (missing !== "") files.push({ path: "missing.txt", text: missing });
      const time = new Date(context.env.date()).toISOString().replace(/[-:]|\.\d+/g, "");
      const directory = `xenon-report-${time}`;
      const path = file ?? `${directory}.tar.gz`;
      await context.services.writeArchive(path, { directory, files });
      const reached = nodes.filter((node) => "ok" in node).length;
      return {
        code: missing === "" ? exitCodes.ok : exitCodes.partial,
        stdout: `Wrote ${path}, with data from ${reached} of ${plural(nodes.length, "member")}\n`,
        stderr: missing.replace(/^(?=.)/gm, "Not included: "),
      };
    },
  });
}

/** The commands see only the redacted replies of `cluster`. */
function commandOutputs(
  runCommand: RunCommand,
  context: CommandContext,
  cluster: Cluster,
): Promise<Item[]> {
  const open = () => Promise.resolve(cluster);
  const services = { ...context.services, openCluster: open, openRemote: open };
  const env = { ...context.env, color: false, columns: null };
  const options = [
    ...["--timeout", String(queryDeadlineMs(context) / 1_000)],
    ...context.config === undefined ? [] : ["--config", context.config],
  ];
  return Promise.all(
    Object.entries(commandFiles).map(async ([path, args]) => {
      const { stdout, stderr } = await runCommand([...args, ...options], { env, services });
      return { path, text: stdout + stderr };
    }),
  );
}

async function memberFiles(
  cluster: Cluster,
  node: StatusResult,
  deadlineMs: number,
): Promise<Item[]> {
  const directory = node.id.replace(/[^\w.-]+/g, "_");
  if ("failed" in node) return [{ path: directory, missing: node.failed.message }];
  const hasServer = !node.ok.witness;
  const methods = { ...agentFiles, ...hasServer && serverFiles };
  const call = { params: {}, deadlineMs };
  const items = await Promise.all(
    Object.entries(methods).map(async ([name, method]): Promise<Item> => {
      const path = `${directory}/${name}`;
      const answer = await callPeer(cluster, node.id, { ...call, method });
      if ("failed" in answer) return { path, missing: answer.failed.message };
      const { ok } = answer;
      const records = "parts" in ok && typeof ok.parts !== "string" ? ok.parts : null;
      const value = records === null
        ? encodeResult(method, ok)
        : { ...ok, parts: records.map(encodeLeadershipRecord) };
      return { path, text: `${JSON.stringify(value, null, 2)}\n` };
    }),
  );
  if (!hasServer) return items;
  const path = `${directory}/mysqld.log`;
  const log = await callPeer(cluster, node.id, { ...call, method: "mysql.errorLog" });
  if ("failed" in log) items.push({ path, missing: log.failed.message });
  else if (log.ok.lines.length > 0) items.push({ path, text: `${log.ok.lines.join("\n")}\n` });
  else items.push({ path, missing: `${JSON.stringify(log.ok.path)} is empty or cannot be read` });
  return items;
}
