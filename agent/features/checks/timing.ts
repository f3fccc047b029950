/** Explains what the configured timeouts mean for short disturbances and for lost hosts. Pure. */
import { type Config, standardTiming } from "../../base/config/config_shape.ts";
import { passed, type Result } from "../../base/schemas/checks.ts";

/** Network interruptions and virtual machine migrations are usually shorter. */
const disturbanceMs = 2_000;

export function checkTiming({ raft, mysql, vip }: Config): Result {
  const { heartbeatMs, electionMs, vipLeaseMs } = standardTiming;
  // A disturbance can begin just before one heartbeat, and end just after another.
  const silenceMs = disturbanceMs + 2 * raft.heartbeatMs;
  const changes = [];
  if (raft.electionMs < electionMs) changes.push(`set raft.election-timeout = ${electionMs}`);
  else {
    if (raft.heartbeatMs !== heartbeatMs || raft.leaseMs <= silenceMs) {
      changes.push("remove raft.heartbeat-timeout, lease-timeout and max-missed-heartbeats");
    }
    if (mysql.hungMs < electionMs) changes.push("remove mysql.ping-timeout and max-missed-pings");
  }
  if (vip !== null && vip.leaseMs < vipLeaseMs) changes.push(`set vip.lease = ${vipLeaseMs}`);
  const detection = `a lost host is detected after ${raft.electionMs / 1_000} s`;
  if (changes.length === 0) {
    return passed(`${detection}, and a disturbance of up to 2 s causes no failover`);
  }
  return {
    message: `${detection}, but a disturbance of 2 s can interrupt clients or cause a failover; ` +
      "a mysqld crash is detected at once with any timing",
    fix: `for the standard timing, ${changes.join(", then ")} on all members: ` +
      'see "Change the timing" in docs/configuration.md',
  };
}
