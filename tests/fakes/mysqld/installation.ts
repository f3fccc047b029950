/** MySQL on a fake host: an option file, a data directory, the program mysqld and its systemd unit. */
import { pause } from "../../../lib/real_clock.ts";
import { readWritten } from "../../../mysql/server/server_location.ts";
import { requireVersion } from "../../../mysql/version.ts";
import { memberLines, sandboxOptionFile } from "../../../sandbox/sandbox_options.ts";
import type { FakeHost } from "../hosts/host.ts";
import type { FakeProcess } from "../hosts/process.ts";
import { FakeServer } from "./server.ts";
import { Storage } from "./storage.ts";
import { defaults } from "./variables.ts";

export const mysqlPort = 3306;
const version = requireVersion(defaults.version!);

export class FakeInstallation {
  readonly storage: Storage;
  readonly paths: Readonly<
    Record<"mysqld" | "defaultsFile" | "socket" | "errorLog" | "pidFile", string>
  >;
  /** The statements that the fake could not answer. */
  readonly unsupported = new Set<string>();
  #process: FakeProcess | null = null;
  /** Whether the unit was asked to stop the last process. Its stop hook always fails. */
  #wasStopped = false;
  /** The latest run. */
  server: FakeServer | null = null;
  /** How long mysqld takes until it accepts connections. */
  startMs = 200;

  constructor(readonly host: FakeHost, serverId: number) {
    const { root } = host;
    this.storage = new Storage(`${root}/data`);
    this.paths = {
      mysqld: `${root}/mysqld`,
      defaultsFile: `${root}/my.cnf`,
      socket: `${root}/mysqld.sock`,
      errorLog: `${root}/error.log`,
      pidFile: `${root}/mysqld.pid`,
    };
    const options = sandboxOptionFile({
      ...this.paths,
      version,
      serverId,
      port: mysqlPort,
      bindAddress: "*",
      dataDirectory: this.storage.directory,
      asRoot: false,
      extraLines: memberLines(version),
    });
    Deno.writeTextFileSync(this.paths.defaultsFile, options, { mode: 0o644 });
    for (
      const name of ["mysqld", "mysqld.sock", "error.log", "semisync_source.so", "mysql_clone.so"]
    ) {
      Deno.writeTextFileSync(`${root}/${name}`, "");
    }
    host.programs.mysqld = (args, process) =>
      args.some((arg) => /^--(help|version)$/.test(arg))
        ? this.#help(args, process)
        : this.#serve(args, process);
    host.programs.systemctl = (args, process) => this.#systemctl(args, process);
  }

  /** Null unless mysqld runs. */
  get process(): FakeProcess | null {
    return this.#process?.isAlive ? this.#process : null;
  }

  start(): void {
    this.#wasStopped &&= this.process !== null;
    this.#process = this.process ?? this.host.spawn(this.#command);
  }

  stop(): void {
    this.#wasStopped ||= this.process !== null;
    this.process?.signal("SIGTERM");
  }

  get #command(): readonly string[] {
    return [this.paths.mysqld, `--defaults-file=${this.paths.defaultsFile}`];
  }

  async #serve(args: readonly string[], process: FakeProcess): Promise<number> {
    const { host, storage, paths } = this;
    process.changeDirectory(storage.directory);
    await pause(this.startMs);
    const variables = new Map(Object.entries({
      ...optionsOf(args),
      hostname: host.name,
      plugin_dir: host.root,
      log_bin: "ON",
      log_bin_basename: `${storage.directory}/binlog`,
      log_bin_index: `${storage.directory}/binlog.index`,
      relay_log_basename: `${storage.directory}/relay`,
      relay_log_index: `${storage.directory}/relay.index`,
    }));
    const server = this.server = new FakeServer(
      process,
      storage,
      variables,
      (text) => this.unsupported.add(text),
    );
    host.network.listen({ path: paths.socket }, server);
    host.network.listen({ host: host.address, port: mysqlPort }, server);
    Deno.writeTextFileSync(paths.pidFile, String(process.pid));
    process.signalListeners.set("SIGSEGV", () => {
      Deno.writeTextFileSync(paths.errorLog, "mysqld got signal 11 ;\n", { append: true });
      process.exit(2);
    });
    await new Promise<void>((resolve) => process.signalListeners.set("SIGTERM", resolve));
    Deno.removeSync(paths.pidFile);
    return 0;
  }

  #help(args: readonly string[], { stdout }: FakeProcess): number {
    const lines = Object.entries(optionsOf(args)).map(([name, value]) =>
      `${name.replaceAll("_", "-")} ${value}`
    );
    stdout.write([`mysqld  Ver ${version.text} for Linux`, "-----", ...lines, ""].join("\n"));
    return 0;
  }

  #systemctl(args: readonly string[], { stdout }: FakeProcess): number {
    if (args.at(-1) !== "mysql") return 1;
    if (args.includes("start")) this.start();
    if (args.includes("stop")) this.stop();
    stdout.write([
      `MainPID=${this.process?.pid ?? 0}`,
      `ActiveState=${this.process ? "active" : "inactive"}`,
      `ExecStart={ argv[]=${this.#command.join(" ")} ; }`,
      `ActiveExitTimestampMonotonic=${this.#wasStopped ? 1 : 3}`,
      "ExecMainExitTimestampMonotonic=2",
      "ExecStop={ path=/bin/sh ; pid=1 ; code=exited ; status=126 }",
    ].join("\n"));
    return 0;
  }
}

function optionsOf(args: readonly string[]): Readonly<Record<string, string>> {
  const written = [...readWritten(args).options].map(([name, value]) => [
    name.replaceAll("-", "_"),
    value?.replace(/^(\d+)M$/, (_, megabytes) => String(megabytes * 2 ** 20)) ?? "ON",
  ]);
  return { ...defaults, ...Object.fromEntries(written) };
}
