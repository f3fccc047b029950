/** Replaces the cluster secret. agent/credentials/secret_ring.ts explains the steps. */
import { Secret } from "../agent/config/secret.ts";
import {
  afterStep,
  formatRing,
  otherSecretsIn,
  type RotationStep,
} from "../agent/credentials/secret_ring.ts";
import { callPeer } from "../agent/transport/rpc/calls.ts";
import { CLONE_USER } from "../agent/schemas/jobs.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import { callEachMember } from "./calls.ts";
import type { Observer, PrivateFiles } from "./ports.ts";

/** Every member has completed this step. */
export type RotationEvent = Exclude<RotationStep, "check">;

export interface RotationPorts extends Observer<RotationEvent> {
  readonly cluster: Cluster;
  /** Opens a client that uses the present content of the secret file. */
  readonly reconnect: () => Promise<Cluster>;
  readonly files: PrivateFiles;
}

export interface Rotation {
  readonly members: readonly string[];
  readonly secret: string;
  /** This host's secret file. */
  readonly path: string;
  /** Of each call. */
  readonly deadlineMs: number;
}

/** No step begins before every member has completed the previous one. */
export async function rotateSecret(rotation: Rotation, ports: RotationPorts): Promise<void> {
  const { members, secret, deadlineMs } = rotation;
  let { cluster } = ports;
  for (const step of ["check", "accept", "use", "finish"] as const) {
    await callEachMember(cluster, members, {
      call: { method: "secret.step", params: { step, secret }, deadlineMs },
      failure: "Cannot rotate the secret",
      retry: "xenon secret rotate",
    });
    if (step === "check") continue;
    await updateOwnFile(rotation, step, ports.files);
    cluster = await ports.reconnect();
    ports.notify(step);
  }
  await renewCloneAccount(cluster, deadlineMs);
}

/** Changes nothing on a member, whose agent has just written the same text. */
async function updateOwnFile(
  { path, secret }: Rotation,
  step: RotationStep,
  files: PrivateFiles,
): Promise<void> {
  const text = await files.read(path) ?? "";
  const ring = {
    current: new Secret(text.split(/\r\n?|\n/)[0] ?? ""),
    others: otherSecretsIn(text),
  };
  const next = formatRing(afterStep(ring, step, new Secret(secret)));
  if (next !== text) await files.write(path, next, { replace: true });
}

/** The account's password is derived from the secret, so the old secret could still clone the data. */
async function renewCloneAccount(cluster: Cluster, deadlineMs: number): Promise<void> {
  const request = { params: {}, deadlineMs };
  const list = await callPeer(cluster, cluster.local, { method: "user.list", ...request });
  const answered = "ok" in list;
  if (answered && !list.ok.accounts.some(({ user }) => user === CLONE_USER)) return;
  const answer = answered
    ? await callPeer(cluster, cluster.local, { method: "copy.admit", ...request })
    : list;
  if ("ok" in answer) return;
  throw new Refusal(
    `The secret was rotated, but the MySQL account ${CLONE_USER} may still have the password that ` +
      `was derived from the old one: ${answer.failed.message}`,
    { next: "run xenon secret rotate again once the cluster has a writable primary" },
  );
}
