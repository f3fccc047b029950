/** Defines the arguments of `xenon init`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { isIpv4, isIpv6 } from "../../agent/base/config/endpoint.ts";
import type { CommonOptions } from "../options.ts";
import { commonOf, examples, type Found, integerBetween, type Tree } from "../arguments.ts";

/** Undefined values are prompted for, detected, or left at their defaults. */
export interface InitRequest {
  readonly address: string | undefined;
  readonly port: number;
  readonly vip: { readonly address: string; readonly prefix: number | undefined } | undefined;
  readonly interface: string | undefined;
  readonly replicationUser: string | undefined;
  /** "-" for standard input. */
  readonly replicationPassword: string | undefined;
  readonly replicationPasswordFile: string | undefined;
  readonly mysqlPort: number;
  readonly mysqlSocket: string | undefined;
  readonly mysqlAdmin: string;
  readonly mysqlPasswordFile: string | undefined;
  readonly mysqld: string | undefined;
  readonly service: string | undefined;
  readonly defaultsFile: string | undefined;
  readonly secretFile: string;
  readonly tls: boolean | undefined;
  readonly timing: "standard" | "fast";
  /** Overwrite an existing configuration. */
  readonly force: boolean;
}

export interface InitCommand {
  readonly group: "init";
  readonly request: InitRequest;
  readonly common: CommonOptions;
}

const portMax = 65_535;

export function addInit(tree: Tree, found: Found<InitCommand>): void {
  tree.command("init")
    .description("Write the configuration of this host, prompting for missing values")
    .option("--address <ip>", "Address at which other nodes reach this host", parseAddress)
    .option("--port <port>", "Port of the agent", integerBetween(1, portMax), 8801)
    .option("--vip <ip>", "Virtual IP of the primary, as IP or IP/PREFIX", parseVip)
    .option("--interface <name>", "Interface for the virtual IP; by default that of --address")
    .option("--repluser <name>", "Replication account", parseName)
    .option("--replpwd <password>", 'Replication password; "-" reads it from standard input')
    .option("--replpwd-file <file>", "File with the replication password, mode 0600")
    .option("--mysql-port <port>", "Port of the local MySQL", integerBetween(1, portMax), 3306)
    .option("--mysql-socket <path>", "MySQL socket, used instead of the port")
    .option("--mysql-admin <name>", "The agent's MySQL account", "root")
    .option("--mysql-passwd-file <file>", "File with that account's password, mode 0600")
    .option("--mysqld <file>", "Path of mysqld, if it is not below /usr")
    .option("--service <name>", "systemd unit of MySQL; detected by default")
    .option("--defaults-file <file>", "MySQL option file; detected by default")
    .option("--secret-file <file>", "File with the cluster secret", "/etc/xenon/secret")
    .option("--tls", "Use mutual TLS between the agents (on a terminal, the default)")
    .option("--no-tls", "Use plain HTTP between the agents")
    .addOption(
      new Option(
        "--timing <name>",
        "Fail over after 3 s (standard) or 1 s (fast) without heartbeats",
      )
        .choices(["standard", "fast"] as const).default("standard" as const),
    )
    .option("--force", "Overwrite an existing configuration", false)
    .addHelpText(
      "after",
      examples(
        "xenon init",
        "xenon init --address 192.168.0.109 --vip 192.168.0.11/24 --repluser rep --replpwd -",
        "xenon init --config /etc/xenon/xenon.toml --address 10.0.0.1 --repluser rep " +
          "--replpwd-file /etc/xenon/replication.passwd",
        "xenon init --address 10.0.0.1 --defaults-file /etc/my.cnf --mysqld /opt/mysql/bin/mysqld",
      ),
    )
    .action((options, self) =>
      found({
        group: "init",
        request: {
          address: options.address,
          port: options.port,
          vip: options.vip,
          interface: options.interface,
          replicationUser: options.repluser,
          replicationPassword: options.replpwd,
          replicationPasswordFile: options.replpwdFile,
          mysqlPort: options.mysqlPort,
          mysqlSocket: options.mysqlSocket,
          mysqlAdmin: options.mysqlAdmin,
          mysqlPasswordFile: options.mysqlPasswdFile,
          mysqld: options.mysqld,
          service: options.service,
          defaultsFile: options.defaultsFile,
          secretFile: options.secretFile,
          tls: options.tls,
          timing: options.timing,
          force: options.force,
        },
        common: commonOf(self),
      })
    );
}

export function parseName(word: string): string {
  if (word.trim() !== "") return word;
  throw new InvalidArgumentError("it is empty.");
}

/** An IPv4 or IPv6 address, without brackets. */
export function parseAddress(word: string): string {
  if (isIpv4(word) || isIpv6(word)) return word;
  throw new InvalidArgumentError(`"${word}" is not an IP address.`);
}

/** IP or IP/PREFIX. */
export function parseVip(word: string): NonNullable<InitRequest["vip"]> {
  const [address = "", prefix, ...rest] = word.split("/");
  if (rest.length > 0) throw new InvalidArgumentError(`"${word}" is not IP/PREFIX.`);
  const most = address.includes(":") ? 128 : 32;
  return {
    address: parseAddress(address),
    prefix: prefix === undefined ? undefined : integerBetween(1, most)(prefix),
  };
}
