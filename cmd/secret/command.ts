/** The arguments of `xenon secret`. */
import { commonOf, examples, type Found, type Tree } from "../arguments.ts";
import type { CommonOptions } from "../options.ts";

export interface SecretCommand {
  readonly group: "secret";
  readonly kind: "rotate";
  /** A file with the new secret; undefined to generate one. */
  readonly from: string | undefined;
  readonly common: CommonOptions;
}

export function addSecret(tree: Tree, found: Found<SecretCommand>): void {
  const group = tree.command("secret").description("Rotate the cluster secret")
    .addHelpText("after", examples("xenon secret rotate"));
  group.command("rotate")
    .description("Replace the cluster secret on every member, without a failover")
    .option("--from <file>", "File of mode 0600 with the new secret (default: a random one)")
    .addHelpText("after", examples("xenon secret rotate", "xenon secret rotate --from /root/new"))
    .action(({ from }, self) =>
      found({ group: "secret", kind: "rotate", from, common: commonOf(self) })
    );
}
