/** Runs `xenon secret rotate`. agent/base/credentials/secret_ring.ts explains the steps. */
import * as v from "valibot";
import { parseConfig } from "../../agent/base/config/config.ts";
import { Secret } from "../../agent/base/config/secret.ts";
import { CLONE_USER } from "../../agent/features/jobs/copy_calls.ts";
import {
  afterStep,
  formatRing,
  otherSecretsIn,
  type RotationStep,
} from "../../agent/base/credentials/secret_ring.ts";
import { secretStepParams } from "../../agent/base/schemas/tls.ts";
import { nodesOf } from "../calls/gather.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { findConfig } from "../lookup.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { callEachMember } from "../tls/each_member.ts";
import type { SecretCommand } from "./command.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

const progress = {
  accept: "Every member accepts the new secret",
  use: "Every member signs with the new secret",
  finish: "Every member rejects the old secret",
};

export async function runSecret(command: SecretCommand, around: CommandContext): Promise<Outcome> {
  const { common } = command;
  let cluster = await openCluster(common, around);
  const ids = await nodesOf(cluster, "all", factsDeadlineMs(common));
  const config = parseConfig((await findConfig(around.world, common.config)).text);
  const path = config.kind === "config" ? config.config.rpc.secretFile : null;
  if (path === null) {
    throw new CommandError("This host's configuration has no rpc.secret-file", {
      next: "run the command on a member of a cluster that has a secret",
    });
  }
  const secret = await newSecret(command, around);
  const deadlineMs = changeDeadlineMs(common);
  for (const step of ["check", "accept", "use", "finish"] as const) {
    await callEachMember(cluster, ids, {
      call: { method: "secret.step", params: { step, secret }, deadlineMs },
      failure: "Cannot rotate the secret",
      retry: "xenon secret rotate",
    });
    if (step === "check") continue;
    await updateOwnFile({ path, step, secret }, around);
    cluster = await openCluster(common, around);
    around.world.report(progress[step]);
  }
  await renewCloneAccount(cluster, deadlineMs);
  return success(
    `Rotated the secret on ${ids.join(", ")}\n` +
      `Copy ${path} to any other host that uses it, and to your configuration management\n`,
  );
}

async function newSecret({ from }: SecretCommand, around: CommandContext): Promise<string> {
  if (from === undefined) return (await around.programs.openSetup()).newSecret();
  const secret = await around.world.readSecret({ kind: "file", path: from }, "--from");
  if (v.is(secretStepParams.entries.secret, secret)) return secret;
  throw new CommandError("The new secret must have 16 to 256 ASCII characters and no spaces", {
    next: "generate one with openssl rand -hex 32, or omit --from",
  });
}

/** Changes nothing on a member, whose agent has just written the same text. */
async function updateOwnFile(
  { path, step, secret }: { path: string; step: RotationStep; secret: string },
  { world, programs }: CommandContext,
): Promise<void> {
  const text = await world.readText(path) ?? "";
  const ring = {
    current: new Secret(text.split(/\r\n?|\n/)[0] ?? ""),
    others: otherSecretsIn(text),
  };
  const next = formatRing(afterStep(ring, step, new Secret(secret)));
  if (next !== text) await programs.writePrivate(path, next, { replace: true });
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
  throw new CommandError(
    `The secret was rotated, but the MySQL account ${CLONE_USER} may still have the password that ` +
      `was derived from the old one: ${answer.failed.because}`,
    { next: "run xenon secret rotate again once the cluster has a writable primary" },
  );
}
