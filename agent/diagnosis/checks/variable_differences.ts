/** Compares the global variables of the members, for doctor. Pure. */
import { createHash } from "node:crypto";
import type { Config } from "../../config/config_shape.ts";
import type { ServerSettingFacts } from "./host_facts.ts";
import { type Finding, passed } from "../registry/finding.ts";
import { has } from "../../../mysql/capabilities.ts";
import { entryOf } from "../../../mysql/variables/table.ts";

type Variables = Readonly<Record<string, string>>;

/** Background warming changes these for minutes at a time. */
const changedByWarming = /^innodb_(old_blocks|buffer_pool_dump)_pct$/;

const valueCharactersMax = 1_500;

/** What a member reports for the comparison. */
export function comparedVariables(server: ServerSettingFacts, { mysql }: Config): Variables {
  const byRole = [...mysql.leaderSysvars.settings, ...mysql.followerSysvars.settings];
  const compared = [...server.variables].filter(([name]) =>
    entryOf(name).compared !== "never" && !byRole.some((setting) => setting.name === name) &&
    !(mysql.warmIntervalMs > 0 && changedByWarming.test(name)) &&
    // Without performance_schema all its sizes are 0, and that has a finding of its own.
    (server.facts.performanceSchema || !name.startsWith("performance_schema"))
  );
  const values = Object.fromEntries(compared.map(([name, value]) => [name, shown(name, value)]));
  // A new primary takes over either value, but cannot change DISABLED.
  const followsPrimary = ["ON", "OFF"].includes(values.event_scheduler ?? "") &&
    has(server.facts.version, "account attributes");
  return followsPrimary ? { ...values, event_scheduler: "ON or OFF" } : values;
}

/** SQL and URLs may contain secrets, and viewers can read the result. */
function shown(name: string, value: string): string {
  const hidden = value.length > valueCharactersMax || value.includes("://") ||
    name.startsWith("init_") && value !== "";
  if (!hidden) return value;
  return `(hidden, checksum ${createHash("sha256").update(value).digest("hex").slice(0, 4)})`;
}

/** A variable that a member does not report never counts against it. */
export function* compareVariables(
  members: readonly { readonly id: string; readonly variables: Variables }[],
): Iterable<Finding> {
  for (const about of new Set(members.flatMap(({ variables }) => Object.keys(variables)))) {
    const byValue = Map.groupBy(members, ({ variables }) => variables[about]);
    byValue.delete(undefined);
    const values = [...byValue].map(([value, nodes]) =>
      `${JSON.stringify(value)} on ${nodes.map(({ id }) => id).join(" and ")}`
    );
    if (values.length > 1) {
      yield {
        name: "setting_differs",
        about,
        severity: entryOf(about).compared === undefined ? "note" : "warning",
        message: `${about} is ${values.join(", ")}, so it changes after a failover`,
        fix:
          `set the same ${about} on all members, as "xenon cluster set" does; a persisted value overrides my.cnf`,
      };
    } else if (entryOf(about).listed) {
      yield { name: "setting_differs", ...passed(`${about} is the same everywhere`, about) };
    }
  }
}
