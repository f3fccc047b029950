/** Which troubles a look at the server shows. Pure: the last memory and one look in, troubles out. */
import { formatEndpoint } from "../config/endpoint.ts";
import {
  applierHasFailed,
  applierMayResume,
  dialectOfFacts,
  type ReplicationFacts,
  type ServerFacts,
} from "../../mysql/facts/facts.ts";
import { fenceCosts } from "../../mysql/accounts/privileges.ts";
import { whyIneligible } from "../../mysql/eligibility.ts";
import type { Trouble, TroubleName } from "./trouble.ts";

/** What a follower is told to do at the moment. */
export interface Duty {
  readonly at: number;
  /** It has a leader and is told to replicate from it. */
  readonly follows: boolean;
  /** Id of that leader: the others may lack the same. */
  readonly leader: string;
  readonly acknowledges: boolean;
}

/** What is remembered from look to look. */
export interface ReceiverMemory {
  /** Since when the receiver has not run as it should; null while it does. */
  readonly since: number | null;
  /** The last reason that it gave, which a new start of it erases. */
  readonly reason: Trouble | null;
  /** Two servers with one number throw each other out: it runs in between. When it did not, at last. */
  readonly thrownOutAt: number;
}

export const noReceiverMemory: ReceiverMemory = {
  since: null,
  reason: null,
  thrownOutAt: -Infinity,
};

/** Every receiver connects anew now and then. */
const momentMs = 3_000;
/** The source throws one of two replicas out at each connection of the other. */
const thrownOutMs = 15_000;
const textMax = 200;

/** Everything that this look says against the server, the receiver first. */
export function serverTroubles(
  memory: ReceiverMemory,
  facts: ServerFacts,
  duty: Duty,
): { readonly memory: ReceiverMemory; readonly troubles: readonly Trouble[] } {
  const next = duty.follows ? watchReceiver(memory, facts, duty) : noReceiverMemory;
  const lasts = next.since !== null && duty.at - next.since >= momentMs;
  const troubles = [
    ...(lasts ? [next.reason ?? stopped(facts)] : []),
    ...(duty.follows ? applierTroubles(facts) : []),
    ...settingTroubles(facts, duty),
  ];
  return { memory: next, troubles };
}

function watchReceiver(memory: ReceiverMemory, facts: ServerFacts, duty: Duty): ReceiverMemory {
  const { at } = duty;
  const { replication } = facts;
  if (replication === null) return { ...memory, since: memory.since ?? at };
  const reason = receiverReason(replication, duty.leader) ?? memory.reason;
  const twin = reason !== null && twins.has(reason.name);
  if (replication.receiver !== "running") {
    return { since: memory.since ?? at, reason, thrownOutAt: twin ? at : memory.thrownOutAt };
  }
  if (twin && at - memory.thrownOutAt < thrownOutMs) return { ...memory, reason };
  return noReceiverMemory;
}

const twins: ReadonlySet<TroubleName> = new Set(["server_id_twice", "server_uuid_twice"]);

function stopped(facts: ServerFacts): Trouble {
  return {
    name: "receiver_stopped",
    sentence: "the receiver does not run, so nothing is acknowledged here: the agent starts it, " +
      `see "${dialectOfFacts(facts).showReplicaStatus}" if it stays so`,
  };
}

/** Refused logins, as MySQL numbers them, and those of its client library from 2000 on. */
const refused = new Set([1045, 1129, 1130, 1251, 1698, 1820, 1862, 2059, 2061, 3118, 3159, 3955]);
/** The connection was taken, and no first word came. */
const greetsNobody = /initial communication packet/;
/** "Source has purged required binary logs" comes under these, and so do other refusals to send. */
const sendingFailed = new Set([1236, 13114]);

function receiverReason(replication: ReplicationFacts, leader: string): Trouble | null {
  const { receiverErrorNumber: number, sourceHost, sourcePort, sourceUser } = replication;
  if (number === 0) return null;
  const said = shown(number, replication.receiverError);
  const source = formatEndpoint({ host: sourceHost, port: sourcePort });
  if (/equal MySQL server UUID/i.test(said)) return twinUuid(said);
  if (/equal MySQL server id|same server_uuid\/server_id/i.test(said)) return twinId(said);
  if (refused.has(number)) {
    return {
      name: "receiver_refused",
      sentence: `${source} refuses the replica's login as ${sourceUser} (${said}): correct ` +
        "replication.passwd in the config of this node, or the account there",
    };
  }
  if (sendingFailed.has(number) && /purged/i.test(said)) {
    return {
      name: "transactions_out_of_reach",
      sentence:
        `the source has removed binary logs that this server needs (${said}): copy it anew with ` +
        `"xenon mysql rebuildme --from=${leader}"`,
    };
  }
  if (/certificate verify failed|certificate validation/i.test(said)) {
    return {
      name: "receiver_refused",
      sentence:
        `the receiver rejects the TLS certificate of ${source} (${said}): check its expiry ` +
        "and host name, and replication.ssl-ca here",
    };
  }
  if (number >= 2000 && number < 3000) {
    return {
      name: "receiver_unconnected",
      sentence: `the receiver cannot reach ${source} (${said}): ` +
        (greetsNobody.test(said)
          ? "its server may be looking up names in vain: set skip_name_resolve=ON in my.cnf there"
          : "see the network between the two, a firewall, and bind_address there"),
    };
  }
  return {
    name: "receiver_failed",
    sentence: `the receiver stopped with an error (${said}): mend what it names, or ` +
      anew,
  };
}

function twinId(said: string): Trouble {
  return {
    name: "server_id_twice",
    sentence: `another member has the server_id of this server (${said}): give every server its ` +
      "own server_id in my.cnf and restart it",
  };
}

function twinUuid(said: string): Trouble {
  return {
    name: "server_uuid_twice",
    sentence: `another member has the server_uuid of this server (${said}): stop it, delete ` +
      "auto.cnf in its data folder and start it",
  };
}

function applierTroubles(facts: ServerFacts): readonly Trouble[] {
  const { replication } = facts;
  if (replication === null || !applierHasFailed(replication)) return [];
  const { applierErrorNumber: number, applierError, workerError } = replication;
  const said = shown(number, workerError || applierError);
  return [{
    name: "applier_stopped",
    sentence: `the applier stopped (${said}): ${
      applierCure(replication, dialectOfFacts(facts).startReplica)
    }`,
  }];
}

const anew = 'copy this node anew with "xenon mysql rebuildme"';

/** What is missing here and not on the leader was made there without its binary log. */
const missingHere = new Set([1008, 1032, 1049, 1051, 1146, 1305, 1396]);

function applierCure(replication: ReplicationFacts, start: string): string {
  if (applierMayResume(replication)) {
    return "make room or end what holds the lock, it tries again by itself";
  }
  return missingHere.has(replication.applierErrorNumber)
    ? `what it misses was written on the leader with sql_log_bin=0, or deleted here: ${anew}`
    : `mend what it names and say ${start.replace(/ FOR .*/, "")}, or ${anew}`;
}

/** Settings that keep the server from leading, whatever the receiver does. */
function settingTroubles(facts: ServerFacts, duty: Duty): readonly Trouble[] {
  const troubles: Trouble[] = [];
  if (facts.filters.length > 0) {
    troubles.push({
      name: "replica_filtered",
      sentence: `filters leave transactions out (${
        facts.filters.join(", ")
      }): remove them from my.cnf`,
    });
  }
  const halves = [
    ...(facts.semiSyncSource.installed ? [] : ["source"]),
    ...(facts.semiSyncReplica.installed ? [] : ["replica"]),
  ];
  if (duty.acknowledges && halves.length > 0) {
    troubles.push({
      name: "semi_sync_missing",
      sentence:
        `semi-sync is not installed (${halves.join(" and ")} half): see plugin_dir and the ` +
        "server's error log",
    });
  }
  const costs = fenceCosts(facts.privileges);
  if (costs !== null) {
    const sentence = `${costs.because}: ${costs.cure}`;
    troubles.push({ name: "privilege_missing", sentence, countsAt: Infinity });
  }
  // Those above have names of their own.
  const rest = whyIneligible({ ...facts, filters: [] }, "manage");
  return [...troubles, ...rest.map((sentence) => ({ name: "server_unfit", sentence }) as const)];
}

/** Number and text as MySQL has them, on one line; without statements, which may hold secrets. */
function shown(number: number, said: string): string {
  const line = said.replace(/\s+/g, " ").trim().replace(/\.? (?:Default database|Query): '.*$/, "");
  // Behind the place of the transaction, or the number of the attempt, stands what happened.
  const message = /\b(?:Message: |end_log_pos \d+; )(.+)$/.exec(line)?.[1] ?? line;
  return `${number}: ${message.length > textMax ? `${message.slice(0, textMax)}...` : message}`;
}
