/** The "offer": the donor's settings that the server receiving a clone must match. */
import * as v from "valibot";
import { integer, rowsOf, text } from "../../../mysql/sql/rows.ts";
import { has } from "../../../mysql/capabilities.ts";
import { parseVersion, type Version } from "../../../mysql/version.ts";

const name = v.pipe(v.string(), v.maxLength(1_000));
export const offerSchema = v.object({
  version: name,
  pageSize: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  dataFilePath: name,
  characterSet: name,
  /** character_set_filesystem. */
  fileNameCharacterSet: name,
  collation: name,
  /** max_allowed_packet. */
  packetBytes: v.number(),
  /** The libraries of all active plugins. The recipient needs each of them. */
  libraries: v.pipe(v.array(name), v.maxLength(100)),
});

export type CloneOffer = Readonly<v.InferOutput<typeof offerSchema>>;

/** Run on the donor; read-only. */
export const offerQueries = {
  settings: "SELECT @@version AS version, @@innodb_page_size AS page_size, " +
    "@@innodb_data_file_path AS data_file_path, @@character_set_server AS character_set, " +
    "@@GLOBAL.character_set_filesystem AS file_name_character_set, " +
    "@@collation_server AS collation, @@GLOBAL.max_allowed_packet AS packet_bytes",
  libraries: "SELECT DISTINCT PLUGIN_LIBRARY AS file_name FROM information_schema.PLUGINS " +
    "WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_LIBRARY IS NOT NULL",
} as const;

/** The query for the donor's data size. MySQL calls stat for each file. */
export function sizeQuery(version: Version): string {
  if (has(version, "the table INNODB_TABLESPACES")) {
    return "SELECT COALESCE(SUM(FILE_SIZE), 0) AS bytes FROM " +
      "information_schema.INNODB_TABLESPACES WHERE SPACE_TYPE <> 'System' OR SPACE = 0";
  }
  // The older table leaves the system tablespace out.
  const system = "SELECT COALESCE(SUM(TOTAL_EXTENTS * EXTENT_SIZE), 0) " +
    "FROM information_schema.FILES WHERE FILE_ID = 0";
  return `SELECT COALESCE(SUM(FILE_SIZE), 0) + (${system}) AS bytes ` +
    "FROM information_schema.INNODB_SYS_TABLESPACES WHERE SPACE <> 0";
}

/** Builds the offer from the results of the queries above. */
export function readOffer(
  rows: { readonly settings: unknown; readonly libraries: unknown },
): CloneOffer {
  const [settings = {}] = rowsOf(rows.settings);
  return {
    version: text(settings, "version"),
    pageSize: integer(settings, "page_size"),
    dataFilePath: text(settings, "data_file_path"),
    characterSet: text(settings, "character_set"),
    fileNameCharacterSet: text(settings, "file_name_character_set"),
    collation: text(settings, "collation"),
    packetBytes: integer(settings, "packet_bytes"),
    libraries: rowsOf(rows.libraries).map((row) => text(row, "file_name")),
  };
}

/**
 * Why a server of version `joiner` cannot receive a clone of `donor`, or null. Through 8.0.36 both
 * must be the same release; later, the same series is enough.
 * Manual: https://dev.mysql.com/doc/refman/9.7/en/clone-plugin-remote.html
 */
export function versionProblem(donor: string, joiner: Version): string | null {
  const read = parseVersion(donor);
  if (!read.ok) return read.reason;
  const { version } = read;
  const versions = `the donor runs ${release(version)} and this host ${release(joiner)}`;
  if (![version, joiner].every((server) => has(server, "the plugin clone"))) {
    return `cloning requires MySQL 8.0.17 or later: ${versions}`;
  }
  if (version.major !== joiner.major || version.minor !== joiner.minor) {
    return `both servers must be of the same release series: ${versions}`;
  }
  const strict = version.major === 8 && version.minor === 0 &&
    (version.patch < 37 || joiner.patch < 37);
  if (strict && version.patch !== joiner.patch) {
    return `both servers must run the same version: ${versions}`;
  }
  return null;
}

/** A clone over the network fails with a smaller max_allowed_packet on the donor. */
const packetBytesMin = 2 ** 21;

export function packetProblems(
  donor: string,
  { packetBytes }: Pick<CloneOffer, "packetBytes">,
): readonly string[] {
  if (packetBytes >= packetBytesMin) return [];
  return [
    `max_allowed_packet is ${packetBytes} on the donor ${donor}, and a clone needs ${packetBytesMin}: ` +
    "run SET PERSIST max_allowed_packet = 67108864 there",
  ];
}

function release({ major, minor, patch }: Version): string {
  return `${major}.${minor}.${patch}`;
}
