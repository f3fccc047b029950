/** The change to mysqld's AppArmor profile that `doctor --fix`, `init --invite` and `join` make. */
import { appArmorRule } from "../../backup/files/apparmor_rule.ts";
import type { HostFacts } from "../../agent/diagnosis/checks/host_facts.ts";
import { messageOf } from "../../lib/text.ts";
import type { Doctor, Environment } from "../ports.ts";

/** Null if no change is needed, or if this user cannot make it. The finding then has the commands. */
export function appArmorFix(
  { appArmor }: HostFacts,
  { env, doctor: { installAppArmorRule } }: { readonly env: Environment; readonly doctor: Doctor },
) {
  if (!appArmor?.localFile || installAppArmorRule === undefined) return null;
  const { file, localFile, hasRule } = appArmor;
  return {
    announce() {
      const state = hasRule ? "Already" : "New";
      env.report(`${state} in ${localFile}, followed by a reload of mysqld's AppArmor profile:`);
      env.report(`  ${appArmorRule}`);
    },
    // A host can be a member without the rule, so a failure stops no other change.
    apply: () =>
      installAppArmorRule({ file, localFile }).catch((error) =>
        env.report(`Warning: cannot install the AppArmor rule: ${messageOf(error)}`)
      ),
  };
}
