/** The addresses that this host has now. */
import { run, succeeded } from "../../lib/process.ts";
import { type ListedAddress, readAddresses } from "../vip/vip_commands.ts";
import { whyFailed } from "../vip/announcer.ts";

const ipMs = 5_000;

/** Those of all interfaces; rejected where ip(8) does not tell, with what helps. */
export async function hostAddresses(): Promise<readonly ListedAddress[]> {
  const result = await run(["ip", "-json", "addr", "show"], { deadlineMs: ipMs });
  if (!succeeded(result)) {
    throw new Error(`Cannot list the addresses of this host: ${whyFailed(result)}`);
  }
  return readAddresses(result.stdoutTail).filter(({ address }) => address !== "undefined");
}
