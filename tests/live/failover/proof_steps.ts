/**
 * Injects each fault once, under load through the virtual IP: no acknowledged write is lost, one
 * server acknowledges commits, one host has the address, and all members end with the same table
 * checksums. `make proof` measures the durations.
 */
import { testWithHosts } from "../support/hosts.ts";
import { skippable } from "../../programs.ts";
import { processFaults } from "../../proof/faults_process.ts";
import { faultNamed, menu } from "../../proof/menu.ts";
import { assertOutcome } from "../../proof/outcome.ts";
import { Proof, whyLeftOut } from "../../proof/proof.ts";

const faultMs = 5_000;
/** Every rebuild fetches all data written so far, so a busy machine uses fewer writers. */
const writeEveryMs = 50;

/** One fault of each kind: process, network, host, disk, planned change, divergence, clock. */
const inGate = ["mysqld-kill", "isolated", "power", "disk-full", "agent-restart", "extra", "clock"]
  .map(faultNamed);

const others = Object.groupBy(
  menu.filter((fault) => !inGate.includes(fault)),
  (fault) => {
    if (fault.hosts > 3) return "five";
    return processFaults.includes(fault) ? "process" : "other";
  },
);

/** Every fault is in one group, and the faults of a group share a cluster. */
const groups = { gate: inGate, ...others };

export function testFaults(name: string, group: keyof typeof groups): Promise<void> {
  return testWithHosts(name, async (test) => {
    await using proof = new Proof({ faultMs, writeEveryMs });
    for (const fault of groups[group]!) {
      await test.step({
        ...skippable(`${fault.name}: ${fault.title}`, await whyLeftOut(fault)),
        fn: async () => assertOutcome(await proof.run(fault), fault.expect),
      });
    }
    await proof.close();
  });
}
