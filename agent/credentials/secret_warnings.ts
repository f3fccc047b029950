/** Warns of invisible or misencoded characters in secret files. */
import type { Config } from "../config/config_shape.ts";
import { hasReplacementCharacters, hasUnusualSpace, unusualSpace } from "../config/file_text.ts";
import type { Secret } from "../config/secret.ts";
import type { LoadedSecrets } from "./secrets.ts";

/** These are only warnings, because the characters may be intended. */
export function secretWarnings(
  { mysql, replication }: Config,
  { mysqlPassword, replicationPassword, rpcSecret }: LoadedSecrets,
): readonly string[] {
  const files: readonly (readonly [string, Secret | null])[] = [
    ["mysql.passwd-file", mysql.password.kind === "file" ? mysqlPassword : null],
    ["replication.passwd-file", replication.password.kind === "file" ? replicationPassword : null],
    ["rpc.secret-file", rpcSecret],
  ];
  return files.flatMap(([key, secret]) => {
    const line = secret?.reveal() ?? "";
    return [
      ...(hasUnusualSpace(line) ? [`${key}: it has ${unusualSpace}`] : []),
      ...(hasReplacementCharacters(line) ? [`${key}: it is not valid UTF-8; convert it`] : []),
    ];
  });
}
