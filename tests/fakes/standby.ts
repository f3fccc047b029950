/** The upstream and the channel of a standby, with short names for GTIDs. */
import type { StandbyFacts } from "../../agent/features/cluster/sites/divergence.ts";
import type { Upstream } from "../../raft/model/types.ts";
import { fakeChannel } from "./replication.ts";

/** The UUID that consists of one hexadecimal digit. */
export function uuid(digit: string): string {
  return [8, 4, 4, 4, 12].map((length) => digit.repeat(length)).join("-");
}

/** Expands a set such as "a:1-5,b:1". */
export function gtids(short: string): string {
  return short.replace(/\b[a-f](?=:)/g, uuid);
}

export const plainUpstream: Upstream = {
  cluster: null,
  addresses: ["east:3306"],
  user: "standby",
  transport: { mode: "REQUIRED", caFile: null },
  sealed: "",
  own: [],
};

export const clusterUpstream: Upstream = {
  ...plainUpstream,
  cluster: uuid("e"),
  addresses: ["east:8801"],
};

/** Takes short GTID sets. By default, the channel runs and has applied all that it received. */
export function standbyFacts(
  executed: string,
  { received = executed, ...changes }: Partial<StandbyFacts["upstream"]> = {},
): StandbyFacts {
  const upstream = {
    ...fakeChannel(1),
    receiverErrorNumber: 0,
    applierErrorNumber: 0,
    workerError: "",
    tls: { ssl: true, sslCa: "", sslVerifyName: false },
    relayLogFile: "",
    relayLogSpace: null,
    received: gtids(received),
    ...changes,
  };
  return { executed: gtids(executed), upstream };
}
