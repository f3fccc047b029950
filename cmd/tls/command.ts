/** The arguments of `xenon tls`. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { isIpv4, isIpv6 } from "../../agent/base/config/endpoint.ts";
import { TLS_DIRECTORY } from "../../agent/base/schemas/tls.ts";
import {
  commonOf,
  examples,
  type Found,
  integerBetween,
  outputOption,
  type Tree,
} from "../arguments.ts";
import type { CommonOptions, FactsForm } from "../options.ts";

export const AUTHORITY_DAYS = 3_650;
/** The longest validity that all browsers accept from a private CA. */
export const CERTIFICATE_DAYS = 825;

export interface IssueRequest {
  readonly names: readonly string[];
  /** The directory of the CA. */
  readonly dir: string;
  /** Default: a subdirectory of `dir` with the first name. */
  readonly out?: string | undefined;
  readonly days: number;
  readonly force: boolean;
}

export type TlsCommand =
  & { readonly group: "tls"; readonly common: CommonOptions }
  & (
    | { readonly kind: "init"; readonly dir: string; readonly days: number }
    | { readonly kind: "issue" } & IssueRequest
    | { readonly kind: "enable" | "disable" }
    | { readonly kind: "status"; readonly form: FactsForm }
  );

export function addTls(tree: Tree, found: Found<TlsCommand>): void {
  const tls = tree.command("tls").description("Set up mutual TLS between the agents")
    .addHelpText(
      "after",
      examples("xenon tls init", "xenon tls issue 10.0.0.2", "xenon tls enable"),
    );
  const group = "tls";
  const days = integerBetween(1, 36_500);
  tls.command("init").description("Create a certificate authority (CA) for the cluster")
    .option("--dir <directory>", "Where to write ca.pem and ca.key", TLS_DIRECTORY)
    .option("--days <days>", "Validity", days, AUTHORITY_DAYS)
    .addHelpText("after", examples("xenon tls init"))
    .action((options, self) => found({ group, kind: "init", ...options, common: commonOf(self) }));
  tls.command("issue").description("Issue a certificate for one host")
    .argument(
      "<names>",
      "Its server.endpoint host, then other names, separated by commas",
      parseNames,
    )
    .option("--dir <directory>", "Directory of the CA", TLS_DIRECTORY)
    .option("--out <directory>", "Where to write the files (default: DIR/NAME)")
    .option("--days <days>", "Validity", days, CERTIFICATE_DAYS)
    .option("--force", "Replace an existing certificate", false)
    .addHelpText(
      "after",
      examples("xenon tls issue 10.0.0.2,db2", `xenon tls issue 10.0.0.1 --out ${TLS_DIRECTORY}`),
    )
    .action((names, options, self) =>
      found({ group, kind: "issue", names, ...options, common: commonOf(self) })
    );
  for (const kind of ["enable", "disable"] as const) {
    const target = kind === "enable" ? "mutual TLS" : "plain HTTP";
    tls.command(kind).description(`Move a running cluster to ${target}, without a failover`)
      .addHelpText("after", examples(`xenon tls ${kind}`))
      .action((_options, self) => found({ group, kind, common: commonOf(self) }));
  }
  tls.command("status").description("Show each node's TLS mode, expiry dates and problems")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon tls status"))
    .action(({ output }, self) =>
      found({ group, kind: "status", form: output ?? "usual", common: commonOf(self) })
    );
}

function parseNames(list: string): readonly string[] {
  return list.split(",").map((name) => name.trim()).map((name) => {
    const isDnsName = /^[a-z0-9][\w-]{0,62}(\.[\w-]{1,63})*$/i.test(name) && /[a-z]/i.test(name);
    if (isIpv4(name) || isIpv6(name) || isDnsName) return name;
    throw new InvalidArgumentError(
      `"${name}" is not an IP address or a host name (omit the port).`,
    );
  });
}
