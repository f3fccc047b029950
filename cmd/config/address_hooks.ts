/** Decides whether [vip] replaces the hooks of a radondb/xenon file for a user without capabilities. */
import { parseConfig } from "../../agent/base/config/config.ts";
import { replacesHooks } from "../../agent/shared/checks/vip_privileges.ts";
import type { FoundConfig, Services } from "../ports.ts";

/** The test runs sudo, which logs it. Commands that only call an agent therefore leave it out. */
export async function withSudoTested(
  found: FoundConfig,
  { readVipPrivileges }: Pick<Services, "readVipPrivileges">,
): Promise<FoundConfig> {
  if (!found.keepsHooks) return found;
  const converted = parseConfig(found.text);
  const address = converted.kind === "config" ? converted.config.vip?.address : undefined;
  if (address === undefined) return found;
  return { ...found, keepsHooks: !replacesHooks(await readVipPrivileges(address)) };
}
