/** Says of secret files that were read well why they may not hold what their owner sees. */
import type { Config } from "../config/config_shape.ts";
import { hasReplacementCharacters, hasUnusualSpace, unusualSpace } from "../config/file_text.ts";
import type { Secret } from "../config/secret.ts";
import type { LoadedSecrets } from "./secrets.ts";

/** What an editor may have left in a file, where nobody can tell whether it is meant. */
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
      ...(hasReplacementCharacters(line)
        ? [`${key}: it has letters of an old code page, save it as UTF-8`]
        : []),
    ];
  });
}
