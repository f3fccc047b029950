/** The properties that nodes report for the compatibility checks in agent/features/checks/members.ts. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";

/** Older agents omit the optional parts. */
export interface Traits {
  readonly id: string;
  readonly witness?: boolean | undefined;
  readonly superIdle?: boolean | undefined;
  readonly takesNoWrites?: boolean | undefined;
  readonly config?: ConfigTraits | undefined;
  readonly server?: ServerTraits | undefined;
}

export interface ConfigTraits {
  /** "10.0.0.100/24"; empty without a virtual IP. */
  readonly vip: string;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** Omitted without a virtual IP, and by versions up to 0.3.0. */
  readonly vipLeaseMs?: number | undefined;
  /** The agent's listen address if that is on loopback; otherwise empty. */
  readonly listensLocally: string;
  /** The configuration file has changes that the agent does not use yet. */
  readonly outdated: boolean;
}

export type ServerTraits = ReturnType<typeof serverTraits>;

export function serverTraits(facts: ServerFacts) {
  const { serverUuid: uuid, serverId, version, dataDirectory: dataFolder, lowerCaseTableNames } =
    facts;
  return { uuid, serverId, version: version.text, dataFolder, lowerCaseTableNames };
}
