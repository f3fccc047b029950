/** What a node learns by comparing itself with the other members. Pure. */
import { type Difference, differences, type Traits } from "../members/compatibility.ts";
import { isLaterSeries } from "../members/series.ts";
import type { Trouble } from "./trouble.ts";

/** Settings are changed node by node, which takes an operator some minutes. */
const settingsChangeMs = 300_000;

/** Since when each difference has been there, by its sentence. */
export type Since = ReadonlyMap<string, number>;
export const noSince: Since = new Map();

/** This node's part of everything that does not go together. */
export function unlikeTroubles(
  self: Traits,
  others: readonly Traits[],
  now: { readonly since: Since; readonly at: number },
): { readonly since: Since; readonly troubles: readonly Trouble[] } {
  const mine = differences([self, ...others]).filter(({ nodes }) => nodes.includes(self.id));
  const found = mine.filter((one) => isOdd(one, mine, others.length));
  const since = new Map(
    found.map(({ sentence }) => [sentence, now.since.get(sentence) ?? now.at] as const),
  );
  const troubles = found.map(({ name, sentence, setting }) => {
    if (name !== "settings_differ") return { name, sentence };
    // Unequal timing spoils no election; it only makes them slower or less fair.
    const countsAt = setting.startsWith("raft.")
      ? Infinity
      : (since.get(sentence) ?? now.at) + settingsChangeMs;
    return { name, sentence, countsAt };
  });
  return { since, troubles };
}

/** A number that two have is wrong on both; of other settings the one that most do not have. */
function isOdd(one: Difference, mine: readonly Difference[], others: number): boolean {
  if (one.name !== "settings_differ") return true;
  return 2 * mine.filter(({ setting }) => setting === one.setting).length > others;
}

/**
 * What an upgrade of MySQL, node by node, still has to do before or after this server leads. `leader` is
 * the id of the present one; empty while nobody leads.
 */
export function releaseTroubles(
  self: Traits,
  others: readonly Traits[],
  leader: string,
): readonly Trouble[] {
  const mine = self.server?.version;
  if (mine === undefined || leader === "" || leader === self.id) return [];
  const leading = others.find(({ id }) => id === leader)?.server?.version;
  if (leading !== undefined && isLaterSeries(mine, leading)) {
    return [{
      name: "older_than_leader",
      sentence: `MySQL ${mine} here follows MySQL ${leading} of ${leader}, which MySQL supports ` +
        "only on the way back from an upgrade: upgrade this server next",
      countsAt: Infinity,
    }];
  }
  if (leading !== undefined && !isLaterSeries(leading, mine)) return [];
  // The leader itself is the last one to be upgraded, after it has handed over.
  const older = others.filter(({ id, server }) =>
    id !== leader && server !== undefined && isLaterSeries(server.version, mine)
  );
  if (older.length === 0) return [];
  const names = older.map(({ id, server }) => `${id} (${server?.version})`).join(" and ");
  return [{
    name: "newer_than_others",
    sentence: `if this server led, older ones would follow MySQL ${mine}, which MySQL does not ` +
      `support: upgrade ${names} first`,
    countsAt: Infinity,
  }];
}
