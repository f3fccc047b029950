/** Runs `xenon secret rotate`. agent/base/credentials/secret_ring.ts explains the steps. */
import * as v from "valibot";
import { parseConfig } from "../agent/base/config/config.ts";
import { Secret } from "../agent/base/config/secret.ts";
import {
  afterStep,
  formatRing,
  otherSecretsIn,
  type RotationStep,
} from "../agent/base/credentials/secret_ring.ts";
import { callPeer } from "../agent/base/schemas/calls.ts";
import { CLONE_USER } from "../agent/base/schemas/jobs.ts";
import { secretStepParams } from "../agent/base/schemas/tls.ts";
import { changeDeadlineMs, openCluster, readDeadlineMs } from "./calls/connect.ts";
import { nodesOf } from "./calls/gather.ts";
import { callEachMember } from "./calls/request.ts";
import { command, group } from "./command.ts";
import { CommandError, success } from "./exit.ts";
import { findConfig } from "./lookup.ts";
import type { Cluster, CommandContext } from "./ports.ts";

const progress = {
  accept: "Every member accepts the new secret",
  use: "Every member signs with the new secret",
  finish: "Every member rejects the old secret",
};

export const secretCommand = group({
  name: "secret",
  description: "Rotate the cluster secret",
  examples: ["xenon secret rotate"],
  commands: [command({
    name: "rotate",
    description: "Replace the cluster secret on every member, without a failover",
    examples: ["xenon secret rotate", "xenon secret rotate --from /root/new"],
    options: (line) =>
      line.option("--from <file>", "File of mode 0600 with the new secret (default: a random one)"),
    async run(context, { from }) {
      let cluster = await openCluster(context);
      const ids = await nodesOf(cluster, "all", readDeadlineMs(context));
      const config = parseConfig((await findConfig(context.env, context.config)).text);
      const path = config.kind === "config" ? config.config.rpc.secretFile : null;
      if (path === null) {
        throw new CommandError("This host's configuration has no rpc.secret-file", {
          next: "run the command on a member of a cluster that has a secret",
        });
      }
      const secret = await newSecret(from, context);
      const deadlineMs = changeDeadlineMs(context);
      for (const step of ["check", "accept", "use", "finish"] as const) {
        await callEachMember(cluster, ids, {
          call: { method: "secret.step", params: { step, secret }, deadlineMs },
          failure: "Cannot rotate the secret",
          retry: "xenon secret rotate",
        });
        if (step === "check") continue;
        await updateOwnFile({ path, step, secret }, context);
        cluster = await openCluster(context);
        context.env.report(progress[step]);
      }
      await renewCloneAccount(cluster, deadlineMs);
      return success(
        `Rotated the secret on ${ids.join(", ")}\n` +
          `Copy ${path} to any other host that uses it, and to your configuration management\n`,
      );
    },
  })],
});

async function newSecret(from: string | undefined, context: CommandContext): Promise<string> {
  if (from === undefined) return (await context.services.openSetup()).newSecret();
  const secret = await context.env.readSecret({ kind: "file", path: from }, "--from");
  if (v.is(secretStepParams.entries.secret, secret)) return secret;
  throw new CommandError("The new secret must have 16 to 256 ASCII characters and no spaces", {
    next: "generate one with openssl rand -hex 32, or omit --from",
  });
}

/** Changes nothing on a member, whose agent has just written the same text. */
async function updateOwnFile(
  { path, step, secret }: { path: string; step: RotationStep; secret: string },
  { env, services }: CommandContext,
): Promise<void> {
  const text = await env.readText(path) ?? "";
  const ring = {
    current: new Secret(text.split(/\r\n?|\n/)[0] ?? ""),
    others: otherSecretsIn(text),
  };
  const next = formatRing(afterStep(ring, step, new Secret(secret)));
  if (next !== text) await services.writePrivate(path, next, { replace: true });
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
      `was derived from the old one: ${answer.failed.message}`,
    { next: "run xenon secret rotate again once the cluster has a writable primary" },
  );
}
