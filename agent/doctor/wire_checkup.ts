/** What agents answer to `node.checkup` (how is your host?) and `cluster.examine` (can you work together?). */
import * as v from "valibot";
import { destinationSchema } from "../rpc/wire_sender.ts";
import { type Finding, severities } from "./finding.ts";
import { checkHost, type HostFacts, needsXtrabackup } from "./host_checks.ts";

const textMax = 4_000;
const findingsMax = 256;
const text = v.pipe(v.string(), v.maxLength(textMax));

export const checkupSchema = v.object({
  /** Milliseconds since 1970 by the clock of that host, when the answer went. */
  date: v.number(),
  findings: v.pipe(
    v.array(v.object({
      severity: v.picklist(severities),
      /** A newer agent may know more of them. */
      name: text,
      about: text,
      sentence: text,
      fix: v.nullable(text),
      restart: v.optional(v.boolean(), false),
    })),
    v.maxLength(findingsMax),
  ),
  /** Variables that clients notice, by name. */
  variables: v.record(v.string(), text),
  /** Where xtrabackup sends copies to; null where they are made by clone. */
  destination: v.nullable(destinationSchema),
});

export type Checkup = Readonly<v.InferOutput<typeof checkupSchema>>;

export const proofSchema = v.object({
  unlike: v.array(v.object({ name: text, setting: text, sentence: text })),
  unreached: v.array(text),
});

/** Applications that go on with another leader meet what stands there. */
const noticed = [
  ...["sql_mode", "time_zone", "system_time_zone", "character_set_server", "collation_server"],
  ...["transaction_isolation", "max_allowed_packet", "max_connections"],
];

/** All that one host has to say. */
export function checkupOf(sight: HostFacts, date: number): Checkup {
  const { login, config: { backup } } = sight;
  const variables = login?.kind === "in" ? login.server.variables : new Map<string, string>();
  const known = noticed.flatMap((name) => {
    const value = variables.get(name);
    return value === undefined ? [] : [[name, value] as const];
  });
  const plain = ({ severity, name, about, sentence, fix, restart = false }: Finding) => {
    return { severity, name, about, sentence, fix, restart };
  };
  return {
    date,
    findings: checkHost(sight).map(plain),
    variables: Object.fromEntries(known),
    destination: needsXtrabackup(sight)
      ? {
        user: backup.sshUser,
        host: backup.sshHost,
        port: backup.sshPort,
        toolFolder: backup.xtrabackupFolder,
      }
      : null,
  };
}
