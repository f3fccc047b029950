/**
 * Holds a virtual IP as an agent does, for the tests that freeze or kill the holder:
 *
 *     deno run -A address_holder.ts ADDRESS PREFIX INTERFACE LEASE_MS LEADERSHIP_MS [CONNECTIONS]
 *
 * CONNECTIONS is the list that its predecessor shared. It prints "taken", each list that it shares,
 * and "given up" if its leadership expired while it was frozen.
 */
import { raisePriority } from "../../../agent/host/priority.ts";
import { run } from "../../../lib/process.ts";
import { createClock } from "../../../lib/real_clock.ts";
import { VipLease } from "../../../agent/features/routing/vip/lease.ts";

/** The heartbeat interval of a simulated quorum that always responds. */
const askEveryMs = 100;

if (import.meta.main) await hold(Deno.args);

async function hold(words: readonly string[]): Promise<void> {
  const [address = "", prefix, name = "", leaseMs, leadership, received = "[]"] = words;
  const leadershipMs = Number(leadership);
  raisePriority();
  const clock = createClock();
  let confirmedAt = clock.now();
  const vip = { address, prefix: Number(prefix), interface: name, leaseMs: Number(leaseMs) };
  const virtual = new VipLease({
    vip,
    share: (connections) => report(JSON.stringify(connections)),
    clock,
    runCommand: run,
    log: { write: (_level, message) => report(message) },
    leadershipMs,
    confirmedAt: () => confirmedAt,
    paused: () => false,
  });
  virtual.tracker.receive(JSON.parse(received));
  const timer = setInterval(async () => {
    if (clock.now() - confirmedAt < leadershipMs) {
      confirmedAt = clock.now();
      return virtual.renew();
    }
    clearInterval(timer);
    await virtual.drop();
    report("given up");
  }, askEveryMs);
  const { signal } = new AbortController();
  const opened = Promise.resolve();
  await virtual.take({
    oldLeaderUnreachableMs: null,
    vipReleased: true,
    sincePauseMs: null,
    opened,
    signal,
  });
  report("taken");
}

function report(message: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${message}\n`));
}
