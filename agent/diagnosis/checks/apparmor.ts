/** The check of mysqld's AppArmor profile. Pure. */
import { appArmorRule, type ConfiningProfile } from "../../../backup/files/apparmor_rule.ts";
import type { Result } from "../registry/finding.ts";

export function checkAppArmor(profile: ConfiningProfile, workDirectory: string): Result {
  const finding = { about: "repository.work-dir", fix: remedyFor(profile) };
  if (profile.deniesWorkDirectory) {
    const message = `AppArmor does not let mysqld use ${workDirectory} (repository.work-dir), ` +
      "so backups, restores and undo fail";
    return { ...finding, severity: "warning", message };
  }
  const message = `AppArmor lets mysqld use ${workDirectory}, but backups and restores in other ` +
    "directories may fail";
  return { ...finding, severity: "note", message };
}

function remedyFor({ file, localFile, hasRule }: ConfiningProfile): string {
  const reload = `apparmor_parser -r ${file}`;
  if (hasRule) {
    return `remove any deny rule that overrides "${appArmorRule}", and as root, run: ${reload}`;
  }
  if (localFile === null) {
    return `add the line "${appArmorRule}" to the profile in ${file}, and as root, run: ${reload}`;
  }
  return `as root, run: printf '\\n%s\\n' '${appArmorRule}' >>${localFile} && ${reload}`;
}
