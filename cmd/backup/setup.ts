/** Runs `xenon backup setup`. */
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { createCluster } from "../../agent/transport/rpc/agents.ts";
import { inheritedFiles } from "../../agent/operations/join/grant.ts";
import { markerKey } from "../../backup/repository/store.ts";
import { throughPrograms } from "../../backup/repository/streams.ts";
import { writeAtomically } from "../../lib/files.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { messageOf } from "../../lib/text.ts";
import { openLocalCluster, queryDeadlineMs, waitMs } from "../calls/connect.ts";
import { readMemberNames } from "../calls/host_names.ts";
import { CommandError, exitCodes, type Outcome, success } from "../exit.ts";
import { followJob } from "../jobs.ts";
import { findConfig, readConfig } from "../lookup.ts";
import type { CommandContext } from "../ports.ts";
import { checkedSettings, type SetupOptions } from "./repository_options.ts";
import {
  configureRepository,
  type SetupPorts,
  startFirstBackup,
  waitUntilListed,
} from "../../procedures/repository_setup.ts";
import { configurationPorts } from "../config/configure.ts";
import { readUserText } from "../../lib/text_file.ts";

export async function setup(
  context: CommandContext,
  flags: SetupOptions,
  url: string,
): Promise<Outcome> {
  const { env } = context;
  const found = await findConfig(env, context.config);
  const present = readConfig(found).repository;
  const options = { ...present, ...flags, url };
  checkedSettings(options, "The URL");
  const cluster = await openLocalCluster(context);
  const keyPath = present.keyFile ||
    `${dirname(found.path)}/${inheritedFiles.get("repository.key-file")}`;
  if (!flags.encryption && present.keyFile !== "") {
    throw new CommandError(`Backups are encrypted with ${keyPath}`, {
      next: "omit --no-encryption",
    });
  }
  const read = async (path = "") => path === "" ? undefined : await readUserText(path);
  const stored = await env.readText(keyPath);
  const given = flags.encryption ? await read(options.keyFile) ?? stored : undefined;
  const { key, keyFailure } = flags.encryption && given === undefined
    ? await newKey()
    : { key: given, keyFailure: given === "" ? "the key file is empty" : null };
  const { s3Endpoint, s3Region, s3VirtualHosted } = options;
  const request = {
    location: { url, s3Endpoint, s3Region, s3VirtualHosted },
    files: {
      keyFile: key,
      s3CredentialsFile: await read(options.s3CredentialsFile),
      s3CaFile: await read(options.s3CaFile),
    },
  };
  const ports: SetupPorts = {
    ...configurationPorts(context, cluster, flags),
    clock: env,
    queryMs: queryDeadlineMs(context),
    waitMs: waitMs(context),
    report: (message) => env.report(message),
    async storeKey() {
      if (key === undefined || stored !== undefined) return;
      await writeAtomically(keyPath, key, { replace: false, owner: await Deno.stat(found.path) });
    },
    removeMarker: () => Deno.remove(`${url}/${markerKey}`).catch(() => {}),
  };
  const ids = await configureRepository(ports, { ...request, keyFailure });
  const names = await readMemberNames(cluster);
  env.report(`Tested and configured ${url} on ${ids.map((id) => names.of(id)).join(", ")}`);
  return await firstBackup(context, ports, names).finally(() =>
    key &&
    env.report(
      `Keep a copy of ${keyPath} outside the cluster: no backup can be restored without it`,
    )
  );
}

/** A failure is returned, so that it is reported together with what the members lack. */
function newKey(): Promise<{ readonly key: string; readonly keyFailure: string | null }> {
  return Array.fromAsync(throughPrograms([["age-keygen"]])).then(
    (chunks) => ({ key: Buffer.concat(chunks).toString(), keyFailure: null }),
    (error) => ({ key: "", keyFailure: `cannot create a key on this host: ${messageOf(error)}` }),
  );
}

async function firstBackup(
  context: CommandContext,
  ports: SetupPorts,
  names: MemberNames,
): Promise<Outcome> {
  const first = await startFirstBackup(ports);
  if ("existing" in first) return success(`The repository has the backup ${first.existing}\n`);
  const { node, job } = first;
  context.env.report(`The first backup is job ${job} on ${names.of(node)}`);
  const outcome = await followJob(createCluster(ports.cluster, node), {
    number: job,
    context,
    names,
  });
  if (outcome.code !== exitCodes.failed) await waitUntilListed(ports);
  return outcome;
}
