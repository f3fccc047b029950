/** Lists this host's IP addresses. */
import { run, succeeded } from "../../../lib/process.ts";
import { type ListedAddress, readAddresses } from "./vip_commands.ts";
import { whyFailed } from "./announcer.ts";

const ipMs = 5_000;

/** The addresses of all interfaces. Rejects, naming the fix, if ip(8) fails. */
export async function hostAddresses(): Promise<readonly ListedAddress[]> {
  const result = await run(["ip", "-json", "addr", "show"], { deadlineMs: ipMs });
  if (!succeeded(result)) {
    throw new Error(`Cannot list the addresses of this host: ${whyFailed(result)}`);
  }
  return readAddresses(result.stdoutTail).filter(({ address }) => address !== "undefined");
}
