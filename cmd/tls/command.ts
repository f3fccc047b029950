/** `xenon tls`: sets up mutual TLS between the agents. */
import { lookForConfig } from "../lookup.ts";
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { isIpv4, isIpv6 } from "../../agent/config/endpoint.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { TLS_DIRECTORY, type TlsMode } from "../../agent/schemas/tls.ts";
import { nodesOf } from "../../procedures/gather.ts";
import { units } from "../../lib/units.ts";
import { quantityBetween, withOutput } from "../arguments.ts";
import { changeDeadlineMs, openCluster, readDeadlineMs } from "../calls/connect.ts";
import { command, group } from "../command.ts";
import { CommandError, type Outcome, success, withFailure } from "../exit.ts";
import { render } from "../output/output.ts";
import type { CommandContext } from "../ports.ts";
import {
  AUTHORITY_DAYS,
  CERTIFICATE_DAYS,
  shareCa,
  writeAuthority,
  writeCertificate,
} from "./certificates.ts";
import { setTlsMode } from "../../procedures/tls.ts";

const days = quantityBetween(1, 36_500, units.days);

/** An agent that cannot write the default directory reads another one. */
async function directoryOf({ dir }: { readonly dir: string }, { env, config }: CommandContext) {
  if (dir !== TLS_DIRECTORY) return dir;
  const lookup = await lookForConfig(env, config).catch(() => null);
  const ca = lookup?.found?.paths?.replaced.find(({ key }) => key === "tls.ca-file");
  return ca?.used.replace(/\/[^/]*$/, "") ?? dir;
}

export const tlsCommand = group({
  name: "tls",
  description: "Set up mutual TLS between the agents",
  examples: ["xenon tls init", "xenon tls issue 10.0.0.2", "xenon tls enable"],
  commands: [
    command({
      name: "init",
      description: "Create a certificate authority (CA) for the cluster",
      examples: ["xenon tls init"],
      options: (line) =>
        line.option("--dir <directory>", "Where to write ca.pem and ca.key", TLS_DIRECTORY)
          .option("--days <days>", "Validity", days, AUTHORITY_DAYS),
      async run(context, options) {
        const dir = await directoryOf(options, context);
        await writeAuthority({ ...options, dir }, context);
        return success(
          `Created a CA in ${dir}. Keep ca.key private: only xenon tls issue needs it.\n` +
            "Next: run xenon tls issue HOST for each host, then xenon tls enable\n",
        );
      },
    }),
    command({
      name: "issue",
      description: "Issue a certificate for one host",
      examples: ["xenon tls issue 10.0.0.2,db2", `xenon tls issue 10.0.0.1 --out ${TLS_DIRECTORY}`],
      options: (line) =>
        line.argument(
          "<names>",
          "Its server.endpoint host, then other names, separated by commas",
          parseNames,
        )
          .option("--dir <directory>", "Directory of the CA", TLS_DIRECTORY)
          .option("--out <directory>", "Where to write the files (default: DIR/NAME)")
          .option("--days <days>", "Validity", days, CERTIFICATE_DAYS)
          .option("--force", "Replace an existing certificate", false),
      async run(context, options, [names]) {
        const dir = await directoryOf(options, context);
        const out = await writeCertificate({ ...options, dir, names }, context);
        const home = await directoryOf({ dir: TLS_DIRECTORY }, context);
        return success(
          `Wrote ca.pem, node.pem and node.key to ${out}, valid for ${options.days} days\n` +
            `On ${names[0]} they belong in ${home}, readable only by the agent's user\n`,
        );
      },
    }),
    command({
      name: "share",
      description: "Copy the CA key to all members, so that each can issue certificates",
      examples: ["xenon tls share"],
      options: (line) =>
        line.option(
          "--new-ca",
          "If the key is lost, create a second CA that all members trust",
          false,
        ),
      run: async (context, { newCa }) => success(`${await shareCa(context, { create: newCa })}\n`),
    }),
    command({
      name: "enable",
      description: "Move a running cluster to mutual TLS, without a failover",
      examples: ["xenon tls enable"],
      run: (context) => changeMode("require", context),
    }),
    command({
      name: "disable",
      description: "Move a running cluster to plain HTTP, without a failover",
      examples: ["xenon tls disable"],
      run: (context) => changeMode("off", context),
    }),
    command({
      name: "status",
      description: "Show each node's TLS mode, expiry dates and problems",
      examples: ["xenon tls status"],
      options: withOutput,
      run: showStatus,
    }),
  ],
});

function parseNames(list: string): readonly string[] {
  return list.split(",").map((name) => name.trim()).map((name) => {
    const isDnsName = /^[a-z0-9][\w-]{0,62}(\.[\w-]{1,63})*$/i.test(name) && /[a-z]/i.test(name);
    if (isIpv4(name) || isIpv6(name) || isDnsName) return name;
    throw new InvalidArgumentError(
      `"${name}" is not an IP address or a host name (omit the port).`,
    );
  });
}

async function changeMode(target: TlsMode, context: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(context);
  const ids = await nodesOf(cluster, "all", readDeadlineMs(context));
  await setTlsMode({ ids, mode: target }, {
    connect: () => openCluster(context),
    deadlineMs: changeDeadlineMs(context),
    notify: ({ ids, mode }) =>
      context.env.report(`tls.mode is "${mode}" on ${ids.join(", ") || "no further node"}`),
  });
  const state = target === "off" ? "TLS is off" : "Mutual TLS is required";
  return success(`${state} on ${ids.join(", ")}\n`);
}

async function showStatus(context: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(context);
  const ids = await nodesOf(cluster, "all", readDeadlineMs(context));
  const call = { method: "tls.status", params: {}, deadlineMs: changeDeadlineMs(context) } as const;
  const date = (at: number | null) => at === null ? null : new Date(at).toISOString();
  const nodes = (await callEach(cluster, ids, call)).map(({ id, ...answer }) => {
    if ("failed" in answer) {
      return { id, mode: null, expires: null, caExpires: null, problems: [answer.failed.message] };
    }
    const { mode, expiresAt, caExpiresAt, problems } = answer.ok;
    return { id, mode, expires: date(expiresAt), caExpires: date(caExpiresAt), problems };
  });
  const problems = nodes.flatMap(({ id, problems }) =>
    problems.map((problem) => `${id}: ${problem}`)
  );
  const day = (time: string | null) => time?.slice(0, "YYYY-MM-DD".length) ?? "";
  const table = {
    header: ["ID", "Mode", "Certificate expires", "CA expires"],
    rows: nodes.map((node) => [node.id, node.mode ?? "", day(node.expires), day(node.caExpires)]),
  };
  const failure = problems.length === 0 ? null : new CommandError("Mutual TLS has problems", {
    next: "correct what is listed above",
    details: problems,
  });
  return withFailure(render({ table, value: { nodes } }, context), failure);
}
