/** The option file of the temporary server that receives a clone. */
import type { CloneOffer } from "./offer.ts";
import { withoutDirectories } from "../fixed_settings.ts";

export interface ScratchOptionFile {
  readonly directory: string;
  readonly data: string;
  readonly socket: string;
  /** The OS user to run as; null for the current user. */
  readonly uid: number | null;
  readonly offer: CloneOffer;
  /** `host:port` of the donor's MySQL. */
  readonly donor: string;
}

/** Keyring plugins must be loaded before InnoDB starts. */
const earlyLibrary = /^keyring_(encrypted_)?file\.so$/;

/** The server's own data is discarded, so durability is turned off. */
export function scratchOptionFile(
  { directory, data, socket, uid, offer, donor }: ScratchOptionFile,
): string {
  const { fileNameCharacterSet } = offer;
  return [
    "[mysqld]",
    ...(uid === null ? [] : [`user=${uid}`]),
    `datadir="${data}"`,
    `socket="${socket}"`,
    `pid_file="${directory}/scratch.pid"`,
    `log_error="${directory}/scratch.log"`,
    "skip_networking=ON",
    "skip_log_bin",
    "loose_mysqlx=0",
    // Clients connect only through the socket.
    "loose_auto_generate_certs=OFF",
    "loose_caching_sha2_password_auto_generate_rsa_keys=OFF",
    "loose_sha256_password_auto_generate_rsa_keys=OFF",
    "secure_file_priv=NULL",
    "performance_schema=ON",
    // CLONE refuses a receiver in which one of the next five differs.
    `innodb_page_size=${offer.pageSize}`,
    `innodb_data_file_path=${withoutDirectories(offer.dataFilePath)}`,
    `character_set_server=${offer.characterSet}`,
    ...(fileNameCharacterSet === null ? [] : [`character_set_filesystem=${fileNameCharacterSet}`]),
    `collation_server=${offer.collation}`,
    "innodb_buffer_pool_size=64M",
    "innodb_doublewrite=OFF",
    "innodb_flush_log_at_trx_commit=0",
    "loose_innodb_redo_log_capacity=64M",
    ...libraries(offer).map((library) =>
      `${earlyLibrary.test(library) ? "early_plugin_load" : "plugin_load_add"}=${library}`
    ),
    `loose_clone_valid_donor_list=${donor}`,
    "",
  ].join("\n");
}

/** Loading a plugin twice is an error. The start options omit any semi-sync plugin listed here. */
function libraries(offer: CloneOffer): readonly string[] {
  const others = offer.libraries.filter((library) =>
    /^[\w.-]+$/.test(library) && library !== "mysql_clone.so"
  );
  return ["mysql_clone.so", ...others];
}
