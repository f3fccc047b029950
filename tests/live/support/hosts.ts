/** Skips the tests that need namespace hosts on a machine that cannot run them. */
import { whyOnlyInAll } from "./thorough.ts";
import { run, succeeded } from "../../../lib/process.ts";
import { skippable, whyNoNamespaces, whyNotRealRoot } from "../../programs.ts";

/** The required programs and their Debian packages. */
const programs: Readonly<Record<string, string>> = {
  ip: "iproute2",
  nsenter: "util-linux",
  nft: "nftables",
  sysctl: "procps",
  ping: "iputils-ping",
  arping: "iputils-arping",
  ndisc6: "ndisc6",
  ndptool: "libndp-tools",
};

/** Why this machine cannot run hosts, with the remedy; null if it can. */
export async function whyNoHosts(): Promise<string | null> {
  const refusal = whyNoNamespaces();
  if (refusal !== null) return refusal;
  const missing: string[] = [];
  for (const [program, debianPackage] of Object.entries(programs)) {
    const { ended } = await run([program, "-V"], { deadlineMs: 2_000 });
    if (ended.how === "notStarted") missing.push(debianPackage);
  }
  if (missing.length === 0) return null;
  return `programs are missing; run: apt-get install ${missing.join(" ")}`;
}

/**
 * Like `Deno.test`, for a test that needs hosts. The test is skipped, with the reason in its name,
 * if hosts are unavailable or `more` gives another reason.
 */
export async function testWithHosts(
  name: string,
  test: (context: Deno.TestContext) => Promise<void>,
  more: string | null = null,
): Promise<void> {
  unavailable ??= whyNoHosts();
  // A test outside the gate is reported as such, not as lacking hosts.
  const reason = more === whyOnlyInAll ? more : await unavailable ?? more;
  Deno.test({ ...skippable(name, reason), fn: test });
}

let unavailable: Promise<string | null> | undefined;

/** Why disk faults cannot be simulated on this machine; null if they can. */
export async function whyNoBreaking(): Promise<string | null> {
  const refusal = whyNotRealRoot();
  if (refusal !== null) return refusal;
  for (const program of ["mkfs.ext4", "e2fsck", "perl", "findmnt"]) {
    const { ended } = await run([program, "-V"], { deadlineMs: 10_000 });
    if (ended.how === "notStarted") {
      return `${program} is not installed; run: apt-get install e2fsprogs perl-base util-linux`;
    }
  }
  const free = await run(["losetup", "-f"], { deadlineMs: 10_000 });
  return succeeded(free) ? null : "there are no loop devices; run: modprobe loop";
}
