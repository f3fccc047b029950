/**
 * Whether another host has the virtual address. Only silence that was listened to for long enough says
 * that it is free: a program that starts slowly, fails or is missing has proven nothing.
 *
 * The kernel asks its neighbours as soon as it has something to send to the address, and notes who answers.
 * So the listening begins with a datagram, not with the start of a program that takes its time on a busy
 * host. Where the address is in no network of this host, a program asks past the kernel.
 */
import type { run } from "../../lib/process.ts";
import type { VipConfig } from "../config/config_shape.ts";
import type { Clock } from "../ports.ts";
import {
  forgetCommand,
  heardCommand,
  type Occupancy,
  probeCommand,
  readHeard,
  readNeighbours,
  readProbe,
} from "./vip_commands.ts";
import { whyFailed } from "./announcer.ts";
import { createSocket } from "node:dgram";
import { wait } from "../../lib/clock.ts";

export interface ConflictProbeOptions {
  readonly vip: VipConfig;
  readonly clock: Clock;
  readonly runCommand: typeof run;
  /** Tests bring a kernel of their own. */
  readonly kernel?: Kernel;
}

/** What the kernel does without a command, which may take long on a busy host. */
export interface Kernel {
  readonly send: typeof sendDatagram;
  /** The table of IPv4 neighbours, as /proc/net/arp has it. */
  readonly neighbours: () => Promise<string>;
}

const ownKernel: Kernel = {
  send: sendDatagram,
  neighbours: () => Deno.readTextFile("/proc/net/arp"),
};

/** So long nobody may answer before the address counts as free; an answer takes some milliseconds. */
export const probeWindowMs = 100;
/** A program listens for a second, and may start late on a busy host. */
const probeMs = 5_000;
const quickly = { deadlineMs: 2_000, termMs: 0 } as const;

/** The first datagram loads what sends it, which is better done before there is a failover. */
export async function prepareProbes({ kernel = ownKernel }: Pick<ConflictProbeOptions, "kernel">) {
  await kernel.send("127.0.0.1").catch(() => {});
}

/** Asks the neighbours once. */
export async function probeHolder(options: ConflictProbeOptions): Promise<Occupancy> {
  return await askByKernel(options) ?? await askByProgram(options);
}

/** Null where the kernel did not ask on this interface. */
async function askByKernel(options: ConflictProbeOptions): Promise<Occupancy | null> {
  const { vip, clock, runCommand, kernel = ownKernel } = options;
  try {
    // What it heard earlier is no answer.
    if (await heard(options) !== null) await runCommand(forgetCommand(vip), quickly);
    await kernel.send(vip.address);
  } catch {
    return null;
  }
  await wait(clock, probeWindowMs);
  return await heard(options).catch(() => null);
}

async function heard(
  { vip, runCommand, kernel = ownKernel }: ConflictProbeOptions,
): Promise<Occupancy | null> {
  if (!vip.address.includes(":")) return readNeighbours(await kernel.neighbours(), vip);
  const { stdoutTail } = await runCommand(heardCommand(vip), quickly);
  return readHeard(stdoutTail);
}

async function askByProgram({ vip, runCommand }: ConflictProbeOptions): Promise<Occupancy> {
  const command = probeCommand(vip);
  const how = { deadlineMs: probeMs, termMs: 0, env: { LC_ALL: "C" } };
  const result = await runCommand(command, how);
  const { ended, stdoutTail, stderrTail } = result;
  const code = ended.how === "exit" ? ended.code : null;
  const found = code === null
    ? null
    : readProbe(command, { code, output: `${stdoutTail}\n${stderrTail}` });
  return found ?? { kind: "unknown", because: whyFailed(result) };
}

/** The port of the service that throws away what it gets. */
const discardPort = 9;

/** Fulfilled when the kernel has taken the datagram; rejected where it knows no way to the address. */
export async function sendDatagram(address: string): Promise<void> {
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  try {
    await new Promise<void>((resolve, reject) => {
      socket.on("error", reject);
      socket.send(new Uint8Array(1), discardPort, address, (error) => {
        if (error) reject(error);
        else resolve();
      });
    });
  } finally {
    socket.close();
  }
}

/** Why the address was not proven free, and what helps. */
export function whyNotFree(found: Exclude<Occupancy, { readonly kind: "free" }>): string {
  if (found.kind === "unknown") return `nothing proves that no other host has it: ${found.because}`;
  return `another host has it, the one with the hardware address ${found.holder}: ` +
    "remove it there, or give this cluster another vip.address if it belongs to another cluster";
}
