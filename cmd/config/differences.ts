/** `config show --all`: the settings that differ between the agents of a cluster. */
import type { EffectiveSetting } from "../../agent/base/config/running_config.ts";
import { displayName } from "../../agent/base/config/config_schema.ts";
import { gather } from "../calls/gather.ts";
import type { Facts } from "../output/facts.ts";
import type { Cluster } from "../ports.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

interface Reply {
  readonly id: string;
  /** By `section.key`; null if the agent did not report them. */
  readonly settings: ReadonlyMap<string, EffectiveSetting> | null;
  readonly because: string;
}

/** Compares the values in use, which may differ from those in the files. */
export async function differences(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { nodes } = await gather(cluster, deadlineMs);
  const replies = await Promise.all(nodes.map(async (node): Promise<Reply> => {
    const { id } = node;
    if ("failed" in node) return { id, settings: null, because: node.failed.because };
    const answer = await callPeer(cluster, id, {
      method: "node.settings",
      params: {},
      deadlineMs,
    });
    if ("failed" in answer) return { id, settings: null, because: answer.failed.because };
    const settings = new Map(
      answer.ok.settings.map((one) => [`${one.section}.${one.key}`, one]),
    );
    return { id, settings, because: "" };
  }));
  const known = replies.flatMap(({ id, settings }) => settings === null ? [] : [{ id, settings }]);
  const keys = [...new Set(known.flatMap(({ settings }) => [...settings.keys()]))];
  const rows = keys.map((key) => ({ key, own: known.map(({ settings }) => settings.get(key)) }))
    .filter(({ key, own }) => key !== "server.endpoint" && differ(own));
  const value = (one: EffectiveSetting | undefined) => one?.value ?? null;
  const table = (name: (path: string) => string) => ({
    header: ["Setting", ...known.map(({ id }) => id)],
    rows: rows.map(({ key, own }) => [name(key), ...own.map((one) => String(value(one) ?? ""))]),
  });
  return {
    ...rows.length === 0 ? { text: "All settings are the same on these nodes\n" } : {},
    table: table(displayName),
    wide: table((path) => path),
    value: {
      differences: rows.map(({ key, own }) => ({
        setting: key,
        values: Object.fromEntries(known.map(({ id }, index) => [id, value(own[index])])),
      })),
    },
    notes: replies.flatMap(({ id, settings, because }) =>
      settings === null ? [`Cannot read the settings of ${id}: ${because}`] : []
    ),
    complete: known.length === replies.length,
  };
}

/** A value that is derived on every node differs only because another setting does. */
function differ(own: readonly (EffectiveSetting | undefined)[]): boolean {
  const values = new Set(own.map((one) => one?.value ?? null));
  return values.size > 1 && own.some((one) => one?.origin !== "derived");
}
