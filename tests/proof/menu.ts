/** The catalog of all faults, ordered so that consecutive faults can share a cluster. */
import { clusterFaults } from "./faults_cluster.ts";
import { hostFaults } from "./faults_host.ts";
import { networkFaults } from "./faults_network.ts";
import { processFaults } from "./faults_process.ts";
import { timeFaults } from "./faults_time.ts";
import type { Fault } from "./fault.ts";

/** Three-node faults first, so that each cluster size is built once. */
export const menu: readonly Fault[] = [
  ...processFaults,
  ...networkFaults,
  ...hostFaults,
  ...clusterFaults,
  ...timeFaults,
].sort((left, right) => left.hosts - right.hosts);

/** Throws an error that lists all names if this one is unknown. */
export function faultNamed(name: string): Fault {
  const fault = menu.find((one) => one.name === name);
  if (fault !== undefined) return fault;
  const names = menu.map((one) => one.name).join(", ");
  throw new RangeError(`Cannot make fault "${name}": known are ${names}`);
}
