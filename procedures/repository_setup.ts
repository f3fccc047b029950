/** Gives all members with MySQL a backup repository. A new key is stored first, so it can be repeated. */
import type { Input } from "../agent/schemas/methods.ts";
import { Refusal } from "../agent/transport/rpc/agents.ts";
import { callPeer } from "../agent/transport/rpc/calls.ts";
import { callSlow } from "../agent/transport/rpc/slow_calls.ts";
import { pollUntil } from "../lib/clock.ts";
import { failuresIn, valuesIn } from "./calls.ts";
import { checkConfiguration, type ConfigurationPorts, requireAll } from "./configure.ts";
import { gather, silentMs } from "./gather.ts";
import type { ProcedureClock } from "./ports.ts";

const retry = "xenon backup setup";

export interface SetupPorts extends ConfigurationPorts {
  readonly clock: ProcedureClock;
  /** The deadline of a status call. */
  readonly queryMs: number;
  /** How long a member may take to open the repository. */
  readonly waitMs: number;
  /** Receives what a member is waiting for. */
  readonly report: (message: string) => void;
  /** Writes the encryption key on this host, unless it is there. */
  readonly storeKey: () => Promise<void>;
  /** Deletes the marker file of a repository in a directory. */
  readonly removeMarker: () => Promise<void>;
}

type AccessTest = Omit<Input<"backup.test">, "silenceMs"> & { readonly ids: readonly string[] };

export interface RepositorySetup extends Pick<AccessTest, "location" | "files"> {
  /** Why this host could not create a key, or null. The key is then empty. */
  readonly keyFailure: string | null;
}

/** Changes no configuration unless all members reach the same repository. Returns those members. */
export async function configureRepository(
  ports: SetupPorts,
  { keyFailure, ...request }: RepositorySetup,
): Promise<readonly string[]> {
  const ids = await serversOf(ports);
  const files = byKey({ ...request.files, keyFile: request.files.keyFile || undefined });
  const tested = await testAccess(ports, { ...request, ids, create: false });
  const obstacles = [...keyFailure === null ? [] : [keyFailure], ...failuresIn(tested)];
  const settings = byKey(request.location);
  const write = await checkConfiguration(ports, { ids, retry, obstacles, settings, files });
  await ports.storeKey();
  // A repository in use that has disappeared, as by an unmount, is not created again.
  const members = valuesIn(tested);
  const primary = members.find(({ id }) => id === ids.at(-1));
  const create = !primary?.isInUse && members.every(({ repository }) => repository === null);
  await requireShared(ports, { ...request, ids, create }).catch(async (error) => {
    // Below a mount point, it would hide a later unmount.
    if (create && request.location.url.startsWith("/")) await ports.removeMarker();
    throw error;
  });
  await write();
  return ids;
}

/** The primary is last, because it then starts a backup on a replica. */
async function serversOf({ cluster, queryMs }: SetupPorts): Promise<readonly string[]> {
  const { view: { members, witness, leader } } = await gather(cluster, queryMs);
  const ids = [...members.filter((id) => id !== witness && id !== leader), leader];
  if (leader !== "" && ids.includes(cluster.local)) return ids;
  throw new Refusal("This needs a member with MySQL, in a cluster that has a primary", {
    next: "see xenon status",
  });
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

function testAccess(ports: SetupPorts, { ids, ...test }: AccessTest) {
  const { cluster, clock, deadlineMs, waitMs, report } = ports;
  const params = { ...test, silenceMs: waitMs };
  const call = { method: "backup.test", params, deadlineMs, clock, report } as const;
  return Promise.all(ids.map(async (id) => ({ id, ...await callSlow(cluster, id, call) })));
}

async function requireShared(ports: SetupPorts, test: AccessTest): Promise<void> {
  const [own] = requireAll(await testAccess(ports, { ...test, ids: [ports.cluster.local] }), retry);
  const all = requireAll(await testAccess(ports, { ...test, create: false }), retry);
  const others = all.filter(({ repository }) =>
    repository === null || repository !== (own?.repository ?? repository)
  );
  if (others.length === 0) return;
  const ids = others.map(({ id }) => id).join(", ");
  throw new Refusal(`The repository is missing from ${test.location.url} on ${ids}`, {
    next: `mount the same directory on every member, and repeat ${retry} on this host`,
  });
}

type FirstBackup = { readonly existing: string } | { readonly node: string; readonly job: number };

/** The primary's agent also starts one by itself, once it has opened the repository. */
export async function startFirstBackup(ports: SetupPorts): Promise<FirstBackup> {
  const { cluster, clock, deadlineMs, queryMs, waitMs } = ports;
  const call = { params: {}, deadlineMs };
  let reason = "the primary has not opened the repository";
  const say = sayOnce(ports);
  const polling = { everyMs: 500, limitMs: waitMs };
  const first = await pollUntil<FirstBackup>(clock, polling, async (waitedMs) => {
    say(waitedMs, `the first backup to start: ${reason}`);
    const leader = (await gather(cluster, queryMs)).view.leader || cluster.local;
    const status = await refreshStatus(ports, leader);
    const { overview, running, error } = "ok" in status && status.ok.repository || {};
    reason = error ?? reason;
    if (!overview) return null;
    const last = overview.backups.findLast(({ history, damaged }) =>
      history === overview.history.number && !damaged
    );
    if (last !== undefined) return { existing: last.name };
    if (running?.kind === "backup") return running;
    const started = await callPeer(cluster, cluster.local, { ...call, method: "backup.start" });
    if ("ok" in started) return started.ok;
    reason = started.failed.message;
    return null;
  });
  if (first !== null) return first;
  throw new Refusal(`The first backup has not started: ${reason}`, {
    next: `see xenon backup list, and repeat ${retry}`,
  });
}

/** The status shows a backup only after the primary's next round. The backup is valid without that. */
export async function waitUntilListed(ports: SetupPorts): Promise<void> {
  const { cluster, clock, queryMs } = ports;
  const say = sayOnce(ports);
  await pollUntil(clock, { everyMs: 500, limitMs: 15_000 }, async (waitedMs) => {
    say(waitedMs, "the status to show the backup");
    const { view } = await gather(cluster, queryMs).catch(() => ({ view: null }));
    if (view?.repository?.lastBackupAt) return true;
    if (view?.leader) await refreshStatus(ports, view.leader);
    return null;
  });
}

/** The primary would otherwise look for a new repository or a finished job only every few seconds. */
function refreshStatus({ cluster, deadlineMs }: SetupPorts, leader: string) {
  const call = { method: "backup.status", params: { refresh: true }, deadlineMs } as const;
  return callPeer(cluster, leader, call);
}

/** The result reports one wait, when that has become long. */
function sayOnce({ report }: SetupPorts): (waitedMs: number, what: string) => void {
  let isSaid = false;
  return (waitedMs, what) => {
    if (isSaid || waitedMs < silentMs) return;
    isSaid = true;
    report(`Waiting for ${what}`);
  };
}
