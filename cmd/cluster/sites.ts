/** `xenon cluster follow` and `promote`. The primary's agent does the work; see agent/features/cluster/sites/. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { parseEndpoint } from "../../agent/config/endpoint.ts";
import { tokenPattern } from "../../agent/schemas/auth.ts";
import { askJobs, callOrRefuse } from "../../procedures/calls.ts";
import { gatherWithLeader } from "../../procedures/gather.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { requireSameVersion } from "../../agent/operations/versions.ts";
import { assessCluster } from "../../agent/diagnosis/cluster/verdict.ts";
import { whyNoPassword } from "../../mysql/accounts/replication_account.ts";
import { sslModes, type TransportSettings, verifiesServer } from "../../mysql/client/transport.ts";
import { type CommandLine, type OptionsOf, outputOption, parseNode } from "../arguments.ts";
import { changeDeadlineMs, openCluster } from "../calls/connect.ts";
import { readMemberNames } from "../calls/host_names.ts";
import { printReport } from "../calls/request.ts";
import { command } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, exitCodes } from "../exit.ts";
import { followJob } from "../jobs.ts";
import { isForPrograms } from "../output/formats.ts";
import type { Cluster, CommandContext, Environment } from "../ports.ts";

/** An agent ends every call after 30 s. */
const callMs = 35_000;
/** Without any progress. */
const promoteMs = 300_000;

export const followCommand = command({
  name: "follow",
  description: "Make this cluster a read-only standby of a MySQL server or another cluster",
  examples: [
    "xenon cluster follow old-db --user standby --dry-run",
    "xenon cluster follow 10.0.0.1 --user standby --token-file east.token --ca-file east-ca.pem",
  ],
  options: followOptions,
  defaultFormat: "table",
  async run(context, options, [source]) {
    const { user, passwordFile: path, tokenFile, replace, erase, dryRun } = options;
    const address = tokenFile === undefined ? serverAddress(source) : parseNode(source);
    const transport = transportOf(options);
    const site = await readSiteAccess(context.env, options);
    const { primary, statuses } = await openPrimary(context);
    // The job may have to rebuild the replicas, after it has replaced the primary's data.
    requireSameVersion(statuses);
    const password = await context.env.readSecret(
      path === undefined ? { kind: "prompt" } : { kind: "file", path },
      "--password-file",
    );
    const reason = whyNoPassword(password);
    if (reason !== null) throw new InvalidArgumentError(`Cannot use the account: ${reason}`);
    if (erase && !dryRun) {
      const question = "Erase the data and accounts of this cluster?";
      await requireConfirmation(context, {
        question,
        withoutTerminal: "continue",
        next: "see the plan with --dry-run",
      });
    }
    const { number } = await callOrRefuse(primary, {
      method: "site.follow",
      params: { address, user, password, transport, replace, erase, dryRun, ...site },
      deadlineMs: callMs,
      action: "follow the source",
      next: `on ${primary.local}, check xenon jobs`,
    });
    const names = await readMemberNames(primary);
    if (!dryRun) context.env.report(`Job ${number} runs on ${names.of(primary.local)}`);
    const quiet = isForPrograms(context.format);
    const outcome = await followJob(primary, { number, context, quiet, names });
    if (!quiet || outcome.code !== exitCodes.ok) return outcome;
    const { job, lines: messages } = await askJobs(primary, {
      method: "jobs.read",
      params: { number, from: 0 },
      deadlineMs: callMs,
    });
    const done = job.state === "done";
    return outputOf({ primary: primary.local, job: number, dryRun, done, messages });
  },
});

function followOptions(line: CommandLine) {
  return line.argument("<source>", "HOST[:PORT] of the server or, with --token-file, of any agent")
    .requiredOption("--user <name>", "The replication account on the source")
    .option("--password-file <path>", "Its password (default: prompt)")
    .option("--token-file <path>", "A site token of the source cluster")
    .option("--ca-file <path>", "The CA of the source's agents, if they use TLS")
    .option("--allow-cleartext", "Send site tokens without TLS if only one site uses it", false)
    .addOption(
      new Option(
        "--ssl-mode <mode>",
        "TLS to the source's MySQL (default: verify it by its agents, by --ssl-ca, or by the " +
          "certificate of the first contact)",
      ).choices(sslModes),
    )
    .option("--ssl-ca <path>", "The CA of the source's MySQL, at this path on every member")
    .option(
      "--replace",
      "Replace this cluster's data with a clone if it does not match the source",
      false,
    )
    .addOption(
      new Option("--erase", "Only empty this cluster, so that a new dump can be loaded").conflicts(
        "tokenFile",
      ),
    )
    .option("--dry-run", "Run the checks and show the plan; change nothing", false)
    .addOption(outputOption());
}

type FollowOptions = OptionsOf<typeof followOptions>;

/** An invalid address is not echoed, because it may be a URL with a password. */
function serverAddress(text: string): string {
  const address = [text, `${text}:3306`].find((candidate) => parseEndpoint(candidate) !== null);
  if (address === undefined) {
    throw new InvalidArgumentError("Expected the source as HOST or HOST:PORT.");
  }
  return address;
}

function transportOf(
  { sslCa, sslMode }: FollowOptions,
): TransportSettings {
  if (sslMode === undefined && sslCa === undefined) {
    return { mode: "REQUIRED", caFile: null, pinned: "" };
  }
  const mode = sslMode ?? "VERIFY_CA";
  if (verifiesServer(mode) !== (sslCa !== undefined)) {
    throw new InvalidArgumentError(
      "--ssl-ca and --ssl-mode VERIFY_CA or VERIFY_IDENTITY need each other.",
    );
  }
  if (sslCa?.startsWith("/") === false) {
    throw new InvalidArgumentError("--ssl-ca needs an absolute path.");
  }
  return { mode, caFile: sslCa ?? null };
}

async function readSiteAccess(
  env: Environment,
  { tokenFile: path, caFile, allowCleartext: cleartext }: FollowOptions,
) {
  if (path === undefined) {
    if (caFile === undefined) return {};
    throw new InvalidArgumentError(
      "--ca-file needs --token-file; the CA of a MySQL server is --ssl-ca.",
    );
  }
  const token = (await env.readSecret({ kind: "file", path }, "--token-file")).trim();
  if (!tokenPattern.test(token)) {
    throw new InvalidArgumentError(
      `"${path}" has no token: run "xenon token create NAME --role site" on the source.`,
    );
  }
  const ca = caFile === undefined ? null : await env.readText(caFile) ?? "";
  if (ca?.includes("BEGIN CERTIFICATE") === false) {
    throw new InvalidArgumentError(
      `"${caFile}" is missing or has no certificate: copy the source's tls.ca-file.`,
    );
  }
  return { site: JSON.stringify({ token, ca, cleartext }) };
}

export const promoteCommand = command({
  name: "promote",
  description: "Make this standby cluster writable, after stopping the writes of its source",
  examples: ["xenon cluster promote", "xenon cluster promote --force --dry-run"],
  options: (line) =>
    line.option(
      "--force",
      "The source is lost: give up the transactions that have not arrived",
      false,
    )
      .option("--dry-run", "Run the checks and show the plan; change nothing", false)
      .addOption(
        new Option("--forget-old-site", "After --force: stop calling a permanently lost site")
          .conflicts(["force", "dryRun"]),
      )
      .addOption(outputOption()),
  async run(context, { force, dryRun, forgetOldSite }) {
    const { primary } = await openPrimary(context);
    if (forgetOldSite) {
      await callOrRefuse(primary, {
        method: "site.forget",
        params: {},
        deadlineMs: callMs,
        next: "check xenon cluster status",
      });
      return outputOf({ messages: ["If the old site returns, nothing stops its writes"] });
    }
    const names = await readMemberNames(primary);
    if (force && !dryRun && (await context.services.openSetup()).interactive) {
      for (const line of (await promote(context, primary, { force, dryRun: true })).messages) {
        context.env.report(names.inText(line));
      }
      const next = "without --force, the promotion loses nothing";
      await requireConfirmation(context, {
        question: "Promote by force?",
        withoutTerminal: "continue",
        next,
      });
    }
    const { messages, last = null } = await promote(context, primary, { force, dryRun });
    const output = outputOf({ primary: primary.local, dryRun, forced: force, last, messages });
    return { ...output, text: names.inText(output.text) };
  },
});

function outputOf<Value extends { readonly messages: readonly string[] }>(value: Value) {
  const { messages } = value;
  return {
    text: printReport({ messages }).stdout,
    table: { header: ["Message"], rows: messages.map((message) => [message]) },
    value,
  };
}

/** Repeats the call while transactions remain to be applied. */
async function promote(
  { env, timeoutMs }: CommandContext,
  primary: Cluster,
  params: { readonly force: boolean; readonly dryRun: boolean },
) {
  const forceHint = params.force ? "" : "; if the source is lost, use --force";
  const next = `check xenon cluster status, then repeat the command${forceHint}`;
  let endsAt = env.now() + (timeoutMs ?? promoteMs);
  for (let reported = "";;) {
    const result = await callOrRefuse(primary, {
      method: "site.promote",
      params,
      deadlineMs: callMs,
      action: "promote",
      next,
    });
    if (result.done) return result;
    const state = result.messages.join("; ");
    if (params.dryRun || env.now() >= endsAt) {
      throw new CommandError(`The standby has not caught up. ${state}`, { next });
    }
    if (state !== reported && timeoutMs === undefined) endsAt = env.now() + promoteMs;
    if (state !== reported) env.report(reported = state);
  }
}

/** The cluster, with its primary as the agent to call, and the statuses of the members. */
async function openPrimary(
  context: CommandContext,
) {
  const cluster = await openCluster(context);
  const gathered = await gatherWithLeader(cluster, changeDeadlineMs(context));
  if (gathered.view?.role !== "LEADER") {
    throw new CommandError(
      `Nothing was changed: this needs a primary. ${assessCluster(gathered).message}`,
      { next: "run xenon why" },
    );
  }
  const primary: Cluster = { ...cluster, local: gathered.view.id };
  return { primary, statuses: statusesOf(gathered.nodes) };
}
