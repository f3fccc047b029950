/** Builds the webhook sender of a running agent. */
import type { Config } from "../config/config_shape.ts";
import type { Part } from "../history/part.ts";
import type { Clock, Log } from "../ports.ts";
import { read, writeDurably } from "../host/files.ts";
import { createWebhookPost } from "../webhooks/post.ts";
import { Webhooks } from "../webhooks/webhooks.ts";

export interface WebhookParts {
  readonly config: Config;
  readonly clock: Clock;
  readonly log: Log;
  readonly version: string;
  readonly parts: () => readonly Part[];
}

/** Never rejects. */
export function openWebhooks({ config, version, ...parts }: WebhookParts): Promise<Webhooks> {
  return Webhooks.open({
    ...parts,
    self: config.server.id,
    urls: () => config.webhooks.urls,
    date: Date.now,
    files: { read, writeDurably },
    path: `${config.raft.metaFolder}/webhooks.json`,
    post: createWebhookPost({ secretFile: () => config.webhooks.secretFile, version }),
  });
}
