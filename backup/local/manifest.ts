/** `manifest.json` of a local backup: its metadata and file checksums. */
import { createHash } from "node:crypto";
import * as v from "valibot";
import { formatLine, parse } from "../../mysql/gtid.ts";
import { parseVersion } from "../../mysql/version.ts";
import { copyMethodNames } from "../physical/copy_method.ts";
import { settingsSchema } from "../physical/fixed_settings.ts";
import { engineTableSchema } from "../physical/inventory.ts";

export const manifestName = "manifest.json";
/** The subdirectory of a backup that holds the server's files. */
export const dataName = "data";

const pathLengthMax = 4_096;
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
/** A relative path that cannot leave the data directory. */
const path = v.pipe(
  v.string(),
  v.minLength(1),
  v.maxLength(pathLengthMax),
  v.check((text) => text.split("/").every((part) => !["", ".", ".."].includes(part))),
);

/** The tables outside InnoDB whose rows a backup lacks. */
export const excludedSchema = v.pipe(v.array(engineTableSchema), v.readonly());

/** One file. Its path is relative to `dataName`, such as shop/orders.ibd. */
export const fileSchema = v.object({
  path,
  bytes: count,
  sha256: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)),
});

const manifestSchema = v.object({
  /** A later format is refused. */
  format: v.literal(1),
  method: v.picklist(copyMethodNames),
  /** The version of the server that verified the backup, which may have upgraded its files. */
  serverVersion: v.string(),
  /** Absent in older manifests. */
  donorVersion: v.optional(v.string()),
  /** Settings that a server must have to start on the backup. Absent in older manifests. */
  settings: v.optional(settingsSchema),
  excluded: v.optional(excludedSchema),
  /** See `Copied`. Without it, those tables are empty in a clone. */
  hasFileTables: v.optional(v.boolean()),
  /** `host:port` of the agent whose server was copied. */
  source: v.string(),
  /** The backup's GTID set, on one line. */
  gtids: v.string(),
  /** In ISO 8601, like `endedAt`. */
  startedAt: v.string(),
  endedAt: v.string(),
  /** The sum of the sizes in `files`. */
  bytes: count,
  /** All subdirectories, including empty ones, which the server may need. */
  folders: v.pipe(v.array(path), v.readonly()),
  files: v.pipe(v.array(fileSchema), v.readonly()),
});

export type Manifest = Readonly<v.InferOutput<typeof manifestSchema>>;
export type ManifestFile = Readonly<Manifest["files"][number]>;

export type ManifestHead = Omit<Manifest, "files">;

/** The list of files follows all other keys. */
export const filesKey = ',\n  "files": [\n';
/** The last entry: the SHA-256 of all the text before it. */
export const sealShape = /,\n {2}"checksum": "([0-9a-f]{64})"\n\}\n$/;

export const wrongSeal = "The manifest is damaged: its checksum does not match";

/** Writes one line per file, so that the manifest is easy to read and search. */
export class ManifestEncoder {
  readonly #hash = createHash("sha256");
  #separator = "";

  begin({ folders, gtids, ...head }: ManifestHead): string {
    const top = JSON.stringify({ ...head, gtids: formatLine(parse(gtids)), folders }, null, 2);
    return this.#sealed(top.replace(/\n\}$/, filesKey));
  }

  add(files: readonly ManifestFile[]): string {
    const text = this.#separator + files.map((file) => `    ${JSON.stringify(file)}`).join(",\n");
    this.#separator = ",\n";
    return this.#sealed(text);
  }

  end(): string {
    return `${this.#sealed("\n  ]")},\n  "checksum": "${this.#hash.digest("hex")}"\n}\n`;
  }

  #sealed(text: string): string {
    this.#hash.update(text);
    return text;
  }
}

export function encodeManifest({ files, ...head }: Manifest): string {
  const encoder = new ManifestEncoder();
  return encoder.begin(head) + encoder.add(files) + encoder.end();
}

function sumOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

/** Throws if the text is not a valid manifest or its checksum does not match. */
export function decodeManifest(text: string): Manifest {
  const seal = sealShape.exec(text);
  if (seal !== null && sumOf(text.slice(0, seal.index)) !== seal[1]) {
    throw new SyntaxError(wrongSeal);
  }
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    throw new SyntaxError("Cannot read the manifest: it is not valid JSON", { cause });
  }
  const result = v.safeParse(manifestSchema, document);
  if (result.success) return result.output;
  throw new SyntaxError(`Cannot read the manifest: ${v.summarize(result.issues)}`);
}

/** Why this server version cannot start on the backup, or null. */
export function whyNotRestorable(
  manifest: Pick<Manifest, "serverVersion">,
  serverVersion: string,
): string | null {
  const why = whyNotStartable(manifest.serverVersion, serverVersion);
  if (why !== "other") return why;
  return `the backup is from MySQL ${manifest.serverVersion}, but this host has ${serverVersion}: ` +
    `install the same version or a later patch release`;
}

/**
 * Why this host's mysqld cannot verify a copy of the donor without changing its series, or null.
 */
export function whyNotVerifiable(donorVersion: string, serverVersion: string): string | null {
  const why = whyNotStartable(donorVersion, serverVersion);
  if (why !== "other") return why;
  return `the donor has MySQL ${donorVersion}, but this host, which verifies the backup, has ` +
    `${serverVersion}: take the backup on a host with the same version or a later patch release`;
}

/** Data can be started by the same version, or by a later patch release, which upgrades it. */
function whyNotStartable(dataVersion: string, serverVersion: string): string | null {
  const from = parseVersion(dataVersion);
  const to = parseVersion(serverVersion);
  if (!from.ok) return from.reason;
  if (!to.ok) return to.reason;
  const old = from.version;
  const own = to.version;
  const sameSeries = old.major === own.major && old.minor === own.minor;
  return sameSeries && own.patch >= old.patch ? null : "other";
}
