/**
 * Builds the leadership history: its recorder, its exchange with other members, and its webhooks.
 */
import type { Config as FileConfig } from "../base/config/config_shape.ts";
import { type Change, changesOf } from "../features/history/changes.ts";
import { DisturbanceRecorder } from "../features/history/disturbances.ts";
import { guardHistory } from "../features/history/guard.ts";
import { History } from "../features/history/history.ts";
import { HistorySync, writableLeader } from "../features/history/history_sync.ts";
import type { Part } from "../base/schemas/history.ts";
import { Recorder } from "../features/history/recorder.ts";
import type { Clock, HistoryRecorder, Log, Peers } from "../base/ports.ts";
import { DisturbanceLengths } from "../features/metrics/change_metrics.ts";
import { read, writeDurably } from "../base/host/files.ts";
import type { RpcMethods } from "../base/schemas/rpc.ts";
import type { Config } from "../../raft/types.ts";
import { serve } from "../transport/rpc/serve.ts";
import { createWebhookPost } from "../features/webhooks/post.ts";
import { Webhooks } from "../features/webhooks/webhooks.ts";

export interface HistoryParts {
  readonly config: FileConfig;
  readonly protocol: Config;
  readonly clock: Clock;
  readonly log: Log;
  readonly peers: Peers;
  /** The xenon version. */
  readonly version: string;
}

export interface OpenHistory {
  readonly historyRecorder: HistoryRecorder;
  readonly methods: RpcMethods;
  readonly parts: () => readonly Part[];
  readonly disturbanceLengths: DisturbanceLengths;
  /** The known changes, newest first. */
  changes(cluster: string): readonly Change[];
  close(): Promise<void>;
}

/** Reads the history file. Never rejects. */
export async function openHistory(
  { config, protocol, clock, log, peers, version }: HistoryParts,
): Promise<OpenHistory> {
  const path = `${config.raft.stateDirectory}/history.json`;
  const history = await History.open({ files: { read, writeDurably }, path, clock, log });
  const self = config.server.id;
  const parts = () => history.parts;
  const webhooks = await openWebhooks({ config, clock, log, version, parts });
  const add = (told: readonly Part[]) => {
    history.add(told);
    webhooks.look();
  };
  const date = () => new Date().toISOString();
  const disturbanceLengths = new DisturbanceLengths();
  const disturbances = new DisturbanceRecorder({
    config: protocol,
    date,
    uptimeMs: () => performance.now(),
    record(disturbance) {
      history.addDisturbance(disturbance);
      disturbanceLengths.observe(disturbance);
    },
  });
  const recorder = new Recorder({
    config: protocol,
    date,
    known: parts,
    told: (part) => add([part]),
  });
  const sync = new HistorySync({ self, clock, peers, add });
  return {
    historyRecorder: guardHistory({
      changed(state, at) {
        recorder.changed(state, at);
        disturbances.changed(state, at);
        sync.changed(state);
        webhooks.led(writableLeader(state, self) !== null);
      },
      promotes: (sentence, at) => recorder.promotes(sentence, at),
      tookBack: (before, held) => recorder.tookBack(before, held),
    }, log),
    methods: serve({
      "node.history": () => ({ parts: history.parts, disturbances: history.disturbances }),
      "node.tryWebhooks": async () => ({ tried: await webhooks.test() }),
    }),
    parts,
    disturbanceLengths,
    changes: (cluster) => changesOf(history.parts, cluster),
    async close() {
      sync.stop();
      webhooks.stop();
      await history.save();
    },
  };
}

interface WebhookParts {
  readonly config: FileConfig;
  readonly clock: Clock;
  readonly log: Log;
  readonly version: string;
  readonly parts: () => readonly Part[];
}

/** Never rejects. */
function openWebhooks({ config, version, ...parts }: WebhookParts): Promise<Webhooks> {
  return Webhooks.open({
    ...parts,
    self: config.server.id,
    urls: () => config.webhooks.urls,
    date: Date.now,
    files: { read, writeDurably },
    path: `${config.raft.stateDirectory}/webhooks.json`,
    post: createWebhookPost({
      secretFile: () => config.webhooks.secretFile,
      caFile: () => config.webhooks.caFile,
      version,
    }),
  });
}
