/** The faults, short disturbances and routine jobs of the soak test. */
import { kinds } from "../../bench/disturbances/list.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { pause } from "../../lib/real_clock.ts";
import type { DebianHost } from "../live/install/debian_hosts.ts";
import type { Deployment } from "./deployment.ts";
import { largeTransaction, longAlter, overload } from "./heavy_load.ts";
import { revertHost } from "./revert.ts";
import { writeUnlogged } from "./unlogged_writes.ts";

export interface SoakEvent {
  readonly name: string;
  /** When it may change the primary. Any other change is a needless failover. */
  readonly changesPrimary: "never" | "if it is the target" | "always";
  readonly restartsAgent?: boolean;
  readonly needsPrimary?: boolean;
  /** The warning that it must cause. Otherwise that warning is a false alarm. */
  readonly warning?: string;
  run(target: DebianHost, deployment: Deployment): Promise<unknown>;
}

/** What the standard timing tolerates. */
const shortMs = 2_000;
const longMs = 15_000;

const networkKinds = ["isolate", "partition", "packet-loss", "unplug", "suspend"] as const;

function disturb(kind: typeof networkKinds[number], ms: number): SoakEvent["run"] {
  return async ({ link }, { hosts }) => {
    const end = await kinds[kind](hosts.network, [{ host: link, serverPid: null }]);
    await pause(ms);
    await end();
  };
}

function command(line: string, changesPrimary: SoakEvent["changesPrimary"]): SoakEvent {
  return { name: line, changesPrimary, run: (target) => target.must(line) };
}

/** Few runs reach the time of the daily backup. */
async function restartDuringBackup(target: DebianHost): Promise<void> {
  const restart = async () => {
    await waitFor(
      async () => (await target.must("xenon backup list")).includes("Running: "),
      "the backup has not started",
    );
    await target.must("xenon cluster restart --yes");
  };
  await Promise.all([target.must("xenon backup now"), restart()]);
}

export const events: readonly SoakEvent[] = [
  ...networkKinds.flatMap((kind): SoakEvent[] => [
    { name: `short ${kind}`, changesPrimary: "never", run: disturb(kind, shortMs) },
    {
      name: `long ${kind}`,
      changesPrimary: "if it is the target",
      // systemd's watchdog expires during the suspension.
      restartsAgent: kind === "suspend",
      run: disturb(kind, longMs),
    },
  ]),
  { ...command("systemctl restart xenon", "never"), restartsAgent: true },
  {
    ...command("systemctl kill --kill-whom=main --signal=KILL xenon", "never"),
    restartsAgent: true,
  },
  command("systemctl kill --kill-whom=main --signal=KILL mysql", "if it is the target"),
  command("apt-get install --reinstall mysql-server", "if it is the target"),
  command("xenon switchover --yes", "always"),
  command("xenon cluster restart --yes", "always"),
  { name: "restart during a backup", changesPrimary: "always", run: restartDuringBackup },
  command("xenon cluster verify", "never"),
  command("xenon backup now", "never"),
  command("xenon backup drill", "never"),
  { name: "large transaction", changesPrimary: "never", needsPrimary: true, run: largeTransaction },
  { name: "long ALTER", changesPrimary: "never", needsPrimary: true, run: longAlter },
  { name: "overload", changesPrimary: "never", needsPrimary: true, run: overload },
  {
    name: "unlogged writes",
    changesPrimary: "never",
    needsPrimary: true,
    warning: "unlogged_writes",
    run: writeUnlogged,
  },
  {
    name: "reboot",
    changesPrimary: "if it is the target",
    restartsAgent: true,
    run: (target) => target.reboot(),
  },
  {
    name: "power loss",
    changesPrimary: "if it is the target",
    restartsAgent: true,
    async run(target) {
      await target.powerOff();
      await pause(longMs);
      await target.powerOn();
    },
  },
  {
    name: "revert of a replica",
    changesPrimary: "if it is the target",
    restartsAgent: true,
    run: (target, deployment) => revertHost(target, deployment, "replica"),
  },
  {
    name: "revert of a primary",
    changesPrimary: "always",
    restartsAgent: true,
    run: (target, deployment) => revertHost(target, deployment, "primary"),
  },
  {
    name: "S3 outage",
    changesPrimary: "never",
    async run(_, { s3 }) {
      s3.signal("SIGSTOP");
      await pause(longMs);
      s3.signal("SIGCONT");
    },
  },
];

/** It runs once, with the first host as its target. */
export const replacement: SoakEvent = {
  name: "host replacement",
  changesPrimary: "if it is the target",
  run: (_, deployment) => deployment.replaceFirstHost(),
};

/** It runs last, because it also restarts the agent whose memory is watched. */
export const powerFailure: SoakEvent = {
  name: "power failure of all hosts",
  changesPrimary: "always",
  async run(_, { members }) {
    await Promise.all(members.map((host) => host.powerOff()));
    for (const host of shuffled(members)) await host.powerOn();
  },
};

/** Every event once in random order, and then again. */
export function* shuffledEvents(chosen: readonly SoakEvent[]): Generator<SoakEvent> {
  while (true) yield* shuffled(chosen);
}

function* shuffled<T>(items: readonly T[]): Generator<T> {
  const left = [...items];
  while (left.length > 0) yield* left.splice(Math.floor(Math.random() * left.length), 1);
}
