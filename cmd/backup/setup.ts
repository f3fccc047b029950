/** Runs `xenon backup setup`. A new key is stored on this host before anything uses it, so it can be repeated. */
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { callEach, callPeer } from "../../agent/transport/rpc/calls.ts";
import type { Input } from "../../agent/schemas/methods.ts";
import { createCluster } from "../../agent/transport/rpc/agents.ts";
import { inheritedFiles } from "../../agent/operations/join/grant.ts";
import { markerKey } from "../../backup/repository/store.ts";
import { throughPrograms } from "../../backup/repository/streams.ts";
import { pollUntil } from "../../lib/clock.ts";
import { writeAtomically } from "../../lib/files.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import { changeDeadlineMs, openLocalCluster, queryDeadlineMs, waitMs } from "../calls/connect.ts";
import { readMemberNames } from "../calls/host_names.ts";
import { gather } from "../../procedures/gather.ts";
import { checkConfiguration, requireAll } from "../config/configure.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { followJob } from "../jobs.ts";
import { findConfig, readConfig } from "../lookup.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { checkedSettings, type SetupOptions } from "./repository_options.ts";

const retry = "xenon backup setup";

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
  const ids = await serversOf(context, cluster);
  const isNew = present.url.replace(/\/+$/, "") !== url.replace(/\/+$/, "");
  const keyPath = present.keyFile ||
    `${dirname(found.path)}/${inheritedFiles.get("repository.key-file")}`;
  if (!flags.encryption && present.keyFile !== "") {
    throw new CommandError(`Backups are encrypted with ${keyPath}`, {
      next: "omit --no-encryption",
    });
  }
  const read = async (path = "") => path === "" ? undefined : await Deno.readTextFile(path);
  const stored = await env.readText(keyPath);
  const key = flags.encryption
    ? await read(options.keyFile) ?? stored ?? await newKey()
    : undefined;
  const { s3Endpoint, s3Region, s3VirtualHosted } = options;
  const request = {
    location: { url, s3Endpoint, s3Region, s3VirtualHosted },
    files: {
      keyFile: key,
      s3CredentialsFile: await read(options.s3CredentialsFile),
      s3CaFile: await read(options.s3CaFile),
    },
  };
  const settings = byKey(request.location);
  const files = byKey(request.files);
  const write = await checkConfiguration(context, cluster, {
    ids,
    retry,
    yes: flags.yes,
    settings,
    files,
  });
  const existing = await testAccess(context, cluster, { ...request, ids, create: false });
  if (key !== undefined && stored === undefined) {
    await writeAtomically(keyPath, key, { replace: false, owner: await Deno.stat(found.path) });
  }
  // A repository in use that has disappeared, as by an unmount, is not created again.
  const create = isNew && existing.every(({ repository }) => repository === null);
  await requireShared(context, cluster, { ...request, ids, create }).catch(async (error) => {
    // Below a mount point, it would hide a later unmount.
    if (create && url.startsWith("/")) await Deno.remove(`${url}/${markerKey}`).catch(() => {});
    throw error;
  });
  await write();
  const names = await readMemberNames(cluster);
  env.report(`Tested and configured ${url} on ${ids.map((id) => names.of(id)).join(", ")}`);
  return await firstBackup(context, cluster, names).finally(() =>
    key &&
    env.report(
      `Keep a copy of ${keyPath} outside the cluster: no backup can be restored without it`,
    )
  );
}

/** The primary is last, because it then starts a backup on a replica. */
async function serversOf(context: CommandContext, cluster: Cluster): Promise<readonly string[]> {
  const { view: { members, witness, leader } } = await gather(cluster, queryDeadlineMs(context));
  const ids = [...members.filter((id) => id !== witness && id !== leader), leader];
  if (leader !== "" && ids.includes(cluster.local)) return ids;
  throw new CommandError("This needs a member with MySQL, in a cluster that has a primary", {
    next: "see xenon status",
  });
}

async function newKey(): Promise<string> {
  return Buffer.concat(await Array.fromAsync(throughPrograms([["age-keygen"]]))).toString();
}

/** `s3Region` becomes `repository.s3-region`. */
function byKey<T>(fields: Readonly<Record<string, T | undefined>>): Record<string, T> {
  return Object.fromEntries(
    Object.entries(fields).flatMap(([field, value]) =>
      value === undefined
        ? []
        : [[`repository.${field.replace(/[A-Z]/g, "-$&").toLowerCase()}`, value]]
    ),
  );
}

type AccessTest = Input<"backup.test"> & { readonly ids: readonly string[] };

async function testAccess(
  context: CommandContext,
  cluster: Cluster,
  { ids, ...params }: AccessTest,
) {
  const call = { method: "backup.test", params, deadlineMs: waitMs(context) } as const;
  return requireAll(await callEach(cluster, ids, call), retry);
}

async function requireShared(context: CommandContext, cluster: Cluster, test: AccessTest) {
  const [own] = await testAccess(context, cluster, { ...test, ids: [cluster.local] });
  const others = (await testAccess(context, cluster, { ...test, create: false }))
    .filter(({ repository }) =>
      repository === null || repository !== (own?.repository ?? repository)
    ).map((
      { id },
    ) => id);
  if (others.length === 0) return;
  throw new CommandError(
    `The repository is missing from ${test.location.url} on ${others.join(", ")}`,
    {
      next: `mount the same directory on every member, and repeat ${retry} on this host`,
    },
  );
}

/** The primary's agent also starts one by itself, once it has opened the repository. */
async function firstBackup(
  context: CommandContext,
  cluster: Cluster,
  names: MemberNames,
): Promise<Outcome> {
  const { env } = context;
  const call = { params: {}, deadlineMs: changeDeadlineMs(context) };
  const follow = ({ node, job }: { readonly node: string; readonly job: number }) => {
    env.report(`The first backup is job ${job} on ${names.of(node)}`);
    return followJob(createCluster(cluster, node), { number: job, context, names });
  };
  let reason = "the primary has not opened the repository";
  const outcome = await pollUntil(env, { everyMs: 500, limitMs: waitMs(context) }, async () => {
    const { leader } = (await gather(cluster, queryDeadlineMs(context))).view;
    const status = await callPeer(cluster, leader || cluster.local, {
      ...call,
      method: "backup.status",
    });
    const { overview, running, error } = "ok" in status && status.ok.repository || {};
    reason = error ?? reason;
    if (!overview) return null;
    const last = overview.backups.findLast(({ history, damaged }) =>
      history === overview.history.number && !damaged
    );
    if (last !== undefined) return success(`The repository has the backup ${last.name}\n`);
    if (running?.kind === "backup") return await follow(running);
    const started = await callPeer(cluster, cluster.local, { ...call, method: "backup.start" });
    if ("ok" in started) return await follow(started.ok);
    reason = started.failed.message;
    return null;
  });
  if (outcome !== null) return outcome;
  throw new CommandError(`The first backup has not started: ${reason}`, {
    next: `see xenon backup list, and repeat ${retry}`,
  });
}
