/** Command definition of `xenon cluster readdress`. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, parseNodes, type Tree } from "../arguments.ts";

export interface ReaddressRequest {
  readonly kind: "readdress";
  /** New `host:port` by old `host:port`. */
  readonly addresses: ReadonlyMap<string, string>;
}

export function addReaddress(
  group: Tree,
  found: (
    command: ReaddressRequest & { readonly group: "cluster"; readonly common: CommonOptions },
  ) => void,
): void {
  group.command("readdress")
    .summary("Change the addresses of members")
    .description(
      "Change the addresses of members in this host's state and configuration. Run the same " +
        "command on every host, with that host's agent stopped",
    )
    .argument(
      "<changes>",
      "Comma-separated OLD=NEW pairs, each side HOST or HOST:PORT",
      parseChanges,
    )
    .addHelpText("after", examples("xenon cluster readdress 10.0.0.1=10.7.0.1,10.0.0.2=10.7.0.2"))
    .action((addresses, _options, self) =>
      found({ group: "cluster", kind: "readdress", addresses, common: commonOf(self) })
    );
}

function parseChanges(argument: string): ReadonlyMap<string, string> {
  const addresses = new Map<string, string>();
  for (const change of argument.split(",")) {
    const [from, to, ...rest] = change.split("=").flatMap((node) => parseNodes(node));
    if (from === undefined || to === undefined || rest.length > 0) {
      throw new InvalidArgumentError(`"${change}" is not OLD=NEW.`);
    }
    if (addresses.has(from)) throw new InvalidArgumentError(`${from} is given twice.`);
    // Unchanged addresses may be listed too.
    if (from !== to) addresses.set(from, to);
  }
  return addresses;
}
