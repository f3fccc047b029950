/**
 * The properties of a production server, for the option `profile` of `startCluster`. Each works alone.
 *
 *     await using cluster = await startCluster({ profile: { connections: 5_000 } });
 */
import { catchUp } from "../../../sandbox/safety.ts";
import type { Sandbox } from "../../../sandbox/sandbox.ts";
import { fillBinaryLog, smallEventsLine } from "./full_binlog.ts";
import { type Login, openIdleConnections } from "./idle_connections.ts";
import { directReadsLine, limitReads } from "./slow_disk.ts";
import { delayStarts } from "./slow_start.ts";

export const production = {
  /** These four are cached; see data_sets.ts. */
  gigabytes: 2,
  wideGigabytes: 0,
  tables: 30_000,
  indexedRows: 1_000_000,
  /** The limit of each server's disk. */
  readsPerSecond: 1_000,
  /** Idle connections to the first primary, through the virtual IP if there is one. */
  connections: 5_000,
  /** The size of each server's current binary log. */
  binlogMegabytes: 800,
  /** Added to every start of mysqld after the first. */
  startSeconds: 90,
};

export type Profile = Readonly<Partial<typeof production>>;

/** A running cluster or replication group. */
export interface Servers {
  readonly primary: Sandbox;
  readonly all: readonly Sandbox[];
  readonly login: Login;
  /** Receives the connections and disk limits. */
  readonly resources: AsyncDisposableStack;
}

const spareConnections = 2_000;
const catchUpSeconds = 600;

/** Parses a list such as "tables,connections=100". A name alone selects the production value. */
export function parseProfile(list: string): Profile {
  return Object.fromEntries(
    list.split(",").filter(Boolean).map((item) => {
      const [, name = "", value] = /^(\w+)(?:=(\d+(?:\.\d+)?))?$/.exec(item) ?? [];
      if (Object.hasOwn(production, name)) {
        return [name, Number(value ?? production[name as keyof Profile])];
      }
      const names = Object.keys(production).join(", ");
      throw new RangeError(`Invalid property "${item}": use NAME or NAME=NUMBER with ${names}`);
    }),
  );
}

/** The [mysqld] lines that a profile needs from the first start. */
export function profileLines(
  { connections, binlogMegabytes, readsPerSecond }: Profile,
): readonly string[] {
  return [
    ...connections ? [`max_connections=${connections + spareConnections}`] : [],
    ...binlogMegabytes ? [smallEventsLine] : [],
    ...readsPerSecond ? [directReadsLine] : [],
  ];
}

/** Adds the properties that need running servers. */
export async function applyProfile(profile: Profile, servers: Servers): Promise<void> {
  const { connections, binlogMegabytes, startSeconds, readsPerSecond } = profile;
  const { primary, all, login, resources } = servers;
  if (binlogMegabytes) await fillBinaryLog(primary, binlogMegabytes);
  await catchUp(primary, all, catchUpSeconds);
  if (connections) resources.use(await openIdleConnections(login, connections));
  for (const server of all) {
    if (startSeconds) delayStarts(server, startSeconds);
    if (readsPerSecond) resources.use(await limitReads(server, readsPerSecond));
  }
}
