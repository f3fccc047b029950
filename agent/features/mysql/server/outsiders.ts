/** Applies the rules of `raft/data/outsiders.ts` to the polls of the primary. */
import { replicationAccount } from "../../../../mysql/accounts/replication_account.ts";
import type { OutsiderRules } from "../../../../mysql/replication/acknowledgers.ts";
import {
  firstOutsiders,
  isOutsider,
  isUndecided,
  type Outsiders,
  surplusOf,
  withDumps,
  withPoll,
} from "../../../../raft/data/outsiders.ts";
import { replicas } from "../../../../raft/model/quorum.ts";
import { awaitedCount, type Leader } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { connected } from "../../../../raft/roles/peer_status.ts";
import { position } from "../../../schemas/positions.ts";

export interface OutsiderOptions {
  readonly protocol: Config;
  /** Null unless this node leads, and manages semi-sync. */
  readonly leader: () => Leader | null;
  readonly now: () => number;
  readonly replicationUser: string;
}

/** A shorter session is not worth a warning. */
const reportedAfterMs = 5_000;

export function outsiderRules(options: OutsiderOptions): OutsiderRules {
  const { protocol, leader, now, replicationUser } = options;
  let memory: Outsiders | null = null;
  let term = 0;
  /** The server's count and the connected voters at the last reading of the sessions. */
  let seen = "";
  return {
    poll({ semiSyncSource: source, executed, owned }, { begunAt, k: requested }) {
      const state = leader();
      if (state?.durable.term !== term) {
        memory = null;
        seen = "";
      }
      if (state === null) return null;
      term = state.durable.term;
      const k = requested ?? awaitedCount(state);
      const poll = {
        begunAt,
        k,
        waitForCount: source.enabled && k > 0 ? source.waitForCount : 0,
        executed: position(executed),
        owned: position(owned),
        commitsWait: source.waitSessions > 0,
      };
      const [next, ended] = withPoll(protocol, state, memory ?? firstOutsiders(poll), poll);
      memory = next;
      const voters = connected(protocol, state, now());
      const signs = `${source.clients} ${voters} ${state.durable.membership?.epoch}`;
      const readsSessions = signs !== seen || isUndecided(next) || source.clients > voters.length;
      return { k, ended, readsSessions, onRead: () => void (seen = signs) };
    },
    read(sessions) {
      const state = leader();
      const membership = state?.durable.membership;
      if (!state || !membership || memory === null || state.durable.term !== term) return;
      const members = replicas(membership);
      const dumps = sessions.map((session) => ({
        ...session,
        accountOf:
          members.find((one) => replicationAccount(replicationUser, one) === session.user)?.id ??
            null,
      }));
      memory = withDumps(protocol, state, memory, { dumps, at: now() });
    },
    get current() {
      const sessions = memory?.sessions.filter(isOutsider) ?? [];
      return {
        surplus: memory === null ? 0 : surplusOf(memory),
        sessions: sessions.length,
        lasting: sessions.filter(({ since }) => now() - since >= reportedAfterMs),
      };
    },
  };
}
