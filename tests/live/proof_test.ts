/**
 * Faults of the menu once each, under load through the virtual address: nothing acknowledged is lost,
 * one server acknowledges, one host has the address, and all members end with the same table checksums.
 * How long each of them takes is measured by `make proof`.
 */
import { skippable } from "../programs.ts";
import { faultNamed, menu } from "../proof/menu.ts";
import { assertOutcome } from "../proof/outcome.ts";
import { Proof, whyLeftOut } from "../proof/proof.ts";
import { testWithHosts } from "./hosts.ts";
import { whyNotNow } from "./thorough.ts";

const awayMs = 5_000;
/** Every copy that is replaced fetches all that was ever written: on a busy machine fewer are enough. */
const writeEveryMs = 50;

/** One fault of each kind: process, network, host, disk, planned change, divergence, clock. */
const inGate = ["mysqld-kill", "isolated", "power", "disk-full", "agent-restart", "extra", "clock"]
  .map(faultNamed);

await testWithHosts("faults of the menu, once each", async (test) => {
  await using proof = new Proof({ awayMs, writeEveryMs });
  for (const fault of menu) {
    const reason = (inGate.includes(fault) ? null : whyNotNow) ?? await whyLeftOut(fault);
    await test.step({
      ...skippable(`${fault.name}: ${fault.title}`, reason),
      fn: async () => assertOutcome(await proof.run(fault), fault.expect),
    });
  }
  await proof.close();
});
