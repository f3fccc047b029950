/** Runs `xenon secret rotate`. */
import * as v from "valibot";
import { readFoundConfig } from "../agent/config/config.ts";
import { secretStepParams } from "../agent/schemas/tls.ts";
import { nodesOf } from "../procedures/gather.ts";
import { rotateSecret } from "../procedures/secret_rotation.ts";
import { changeDeadlineMs, openCluster, readDeadlineMs } from "./calls/connect.ts";
import { command, group } from "./command.ts";
import { CommandError, success } from "./exit.ts";
import { findConfig } from "./lookup.ts";
import type { CommandContext } from "./ports.ts";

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
      const cluster = await openCluster(context);
      const ids = await nodesOf(cluster, "all", readDeadlineMs(context));
      const config = readFoundConfig(await findConfig(context.env, context.config));
      const path = config.kind === "config" ? config.config.rpc.secretFile : null;
      if (path === null) {
        throw new CommandError("This host's configuration has no rpc.secret-file", {
          next: "run the command on a member of a cluster that has a secret",
        });
      }
      const secret = await newSecret(from, context);
      const deadlineMs = changeDeadlineMs(context);
      await rotateSecret({ members: ids, secret, path, deadlineMs }, {
        cluster,
        reconnect: () => openCluster(context),
        files: { read: context.env.readText, write: context.services.writePrivate },
        notify: (step) => context.env.report(progress[step]),
      });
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
