/**
 * The registry of checks. Scripts depend on the names, so a name never changes its meaning. The
 * functions that take any string also accept the names of a newer agent.
 */
import type { Severity } from "../../schemas/checks.ts";
import { dataChecks } from "./data_checks.ts";
import type { Action, Check, ElectionEffect, Trait } from "./declaration.ts";
import { hostChecks } from "./host_checks.ts";
import { loginChecks } from "./login_checks.ts";
import { replicationChecks } from "./replication_checks.ts";
import { repositoryChecks } from "./repository_checks.ts";
import { settingChecks } from "./setting_checks.ts";

/** By their headings in the manual. */
export const checksBySubject = {
  "Replication": replicationChecks,
  "Data": dataChecks,
  "Logins": loginChecks,
  "Settings": settingChecks,
  "Host": hostChecks,
  "Backup repository": repositoryChecks,
};

type Subjects = typeof checksBySubject;
export type CheckName = { [Subject in keyof Subjects]: keyof Subjects[Subject] }[keyof Subjects];

export const checks: Readonly<Record<CheckName, Check>> = Object.assign(
  {},
  ...Object.values(checksBySubject),
);

export interface Named {
  readonly name: string;
}

export function checkOf(name: string): Check | undefined {
  return Object.hasOwn(checks, name) ? checks[name as CheckName] : undefined;
}

export function severityOf(name: string): Severity {
  return checkOf(name)?.severity ?? "error";
}

export function electionEffectOf(name: string): ElectionEffect {
  return checkOf(name)?.election ?? "unhealthy";
}

/** A predicate for findings, health warnings and advice. */
export function withTrait(trait: Trait): (finding: Named) => boolean {
  return ({ name }) => checkOf(name)?.traits?.includes(trait) ?? false;
}

/** A predicate for the findings that forbid this action. */
export function preventing(action: Action): (finding: Named) => boolean {
  return ({ name }) => checkOf(name)?.prevents?.includes(action) ?? false;
}
