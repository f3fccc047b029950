/** Decides whether [vip] replaces the hooks of a radondb/xenon file for a user without capabilities. */
import { parseConfig } from "../../agent/config/config.ts";
import { type VipPrivileges, whyHooksStay } from "../../agent/diagnosis/checks/vip_privileges.ts";
import type { FoundConfig, Services } from "../ports.ts";

/** The address that [vip] would get, if only this user's capabilities prevent the conversion. */
export function addressOfKeptHooks({ text, keepsHooks }: FoundConfig): string | null {
  const converted = keepsHooks ? parseConfig(text) : null;
  return converted?.kind === "config" ? converted.config.vip?.address ?? null : null;
}

/** The test runs sudo, which logs it. Commands that only call an agent therefore leave it out. */
export async function withSudoTested(
  found: FoundConfig,
  { readVipPrivileges }: Pick<Services, "readVipPrivileges">,
): Promise<FoundConfig> {
  const address = addressOfKeptHooks(found);
  return address === null
    ? found
    : withPrivileges(found, address, await readVipPrivileges(address));
}

export function withPrivileges(
  found: FoundConfig,
  address: string,
  privileges: VipPrivileges,
): FoundConfig {
  const hooksWarning = whyHooksStay(address, privileges);
  return hooksWarning === null ? { ...found, keepsHooks: false } : { ...found, hooksWarning };
}
