/** The options of `xenon invite` and `xenon join`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { inviteMsMax } from "../../agent/schemas/join.ts";
import {
  type CommandLine,
  type OptionsOf,
  outputOption,
  parseAddresses,
  parseNode,
  serverOptions,
  spanUpTo,
} from "../arguments.ts";

const parseValidity = spanUpTo(inviteMsMax, "Expected at most one day.");

export function inviteOptions(line: CommandLine) {
  return line.argument(
    "<hosts>",
    "Comma-separated new hosts, each HOST or HOST:PORT",
    parseAddresses,
  )
    .option("--for <duration>", 'Validity, up to "1d" (default: 1h)', parseValidity)
    .option("--new-ca", "If no member has the CA key, create a second CA that all members trust")
    .addOption(outputOption());
}

export interface InviteRequest extends OptionsOf<typeof inviteOptions> {
  readonly nodes: readonly string[];
}

function parseMinimum(text: string): number {
  if (text === "0" || text === "1") return Number(text);
  throw new InvalidArgumentError("Expected 0 or 1.");
}

export function joinOptions(line: CommandLine) {
  const own = line
    .option("--token-file <file>", "File with the token, mode 0600; default: a prompt or stdin")
    // The procedure resolves a host name, once this host has a configuration.
    .option(
      "--replace <node>",
      "Take the place of this dead or reinstalled member",
      (text) => parseNode(text),
    )
    .option("--witness", "Join as a witness, without MySQL")
    .addOption(
      new Option("--idle", "Join as a replica that never votes, acknowledges or becomes primary")
        .conflicts("witness"),
    )
    .option(
      "--min-acknowledgements <0|1>",
      "With two servers and a witness, 0 lets one server continue alone; set on all members",
      parseMinimum,
    )
    .option("--interface <name>", "Interface for the virtual IP; by default that of this address")
    .option("--discard-data", "Replace this server's data with the cluster's")
    .option("--dry-run", "Run the checks and list the remaining steps; needs a configuration")
    .option(
      "--yes",
      "Confirm the adoption of running servers, the cluster's hooks and the primary's variables",
    );
  return serverOptions(own).addOption(outputOption()).allowExcessArguments().hook(
    "preAction",
    (parsed) => {
      if (parsed.args.length === 0) return;
      parsed.error(
        "other users can see arguments: give the token at the prompt, on standard input or with --token-file",
      );
    },
  );
}

export type JoinRequest = OptionsOf<typeof joinOptions>;

/** The given options that select a MySQL account, for messages; empty if there are none. */
export function loginOptions({ mysqlAdmin, mysqlPasswdFile }: JoinRequest): string {
  return [
    ...mysqlAdmin === undefined ? [] : ["--mysql-admin"],
    ...mysqlPasswdFile === undefined ? [] : ["--mysql-passwd-file"],
  ].join(" and ");
}
