/**
 * A node on a typical production host, set up by hand as in docs/members.md. Its unit starts
 * mysqld without arguments, with the package's option files and the manual's settings. Root exists
 * only for localhost, and the agent's config, including its timing, is what `xenon init` writes.
 */
import { Connection } from "../../../mysql/client/client.ts";
import type { NodeSetup } from "../../../sandbox/cluster_node.ts";
import { defaultDeadlineMs } from "../../../sandbox/wait.ts";
import { signalOne } from "./cleanup.ts";
import { type HostSetup, NamespaceNode } from "./namespace_node.ts";
import { prepareData } from "./packaged_data.ts";
import { documentedOptions, ownOptionFile } from "./packaged_files.ts";
import { PackagedHost, unpackedBeside } from "./packaged_host.ts";

const startUnit = ["systemctl", "start", "--no-block", "mysql"];
const passwordFile = "/etc/xenon/replication.passwd";

export class PackagedNode extends NamespaceNode {
  readonly system: PackagedHost;
  override readonly configPath: string;
  override readonly stateDirectory: string;
  /** The agent logs to stderr, as it does under systemd. */
  protected override readonly outputPath = this.logPath;

  constructor(setup: NodeSetup, hostSetup: HostSetup) {
    super(setup, hostSetup);
    const { host, disk } = this;
    if (disk === null) throw new TypeError("A packaged host needs its own disk");
    const name = `db${setup.number}`;
    const others = hostSetup.network.hosts
      .map(({ address }, index) => ({ name: `db${index + 1}`, address }))
      .filter((other) => other.name !== name);
    const unpacked = unpackedBeside(setup.mysqld);
    this.system = new PackagedHost({ host, disk, name, others, unpacked });
    this.configPath = this.system.path("/etc/xenon/xenon.toml");
    this.stateDirectory = this.system.path("/var/lib/xenon");
  }

  override get socket(): string {
    return this.system.inside("/run/mysqld/mysqld.sock");
  }

  override async install(): Promise<void> {
    const { system, setup: { directory, number, serverLines = [], editServer } } = this;
    await system.install();
    await prepareData(system);
    const options = [documentedOptions(number), ...serverLines, ""].join("\n");
    system.write(ownOptionFile, editServer?.(options, this) ?? options);
    system.write("/etc/xenon/secret", Deno.readTextFileSync(this.secretFile()), 0o600);
    system.write(passwordFile, Deno.readTextFileSync(`${directory}/replication.password`), 0o600);
  }

  /** Also runs `xenon init`, which needs the running server. */
  override async startServer(): Promise<void> {
    await this.system.must(startUnit);
    await this.waitForServer();
    await this.xenonOk(
      ...["init", "--address", this.host.address, ...this.vip === null ? [] : ["--vip", this.vip]],
      ...["--repluser", "repl", "--replpwd-file", passwordFile],
    );
    const edited = this.setup.edit?.(Deno.readTextFileSync(this.configPath), this);
    if (edited !== undefined) Deno.writeTextFileSync(this.configPath, edited);
    await this.disk?.sync();
  }

  /** The pids of this host's servers. There must never be two. The agent also runs mysqld --help. */
  servers(): Promise<readonly number[]> {
    return this.system.processes(/^\/usr\/sbin\/mysqld (?!.*--(help|version)\b)/);
  }

  /** Signals only the running server; the unit may start another one immediately. */
  override async signalServer(signal: Deno.Signal): Promise<void> {
    for (const pid of await this.servers()) signalOne(pid, signal);
  }

  /** The started process is nsenter, which passes no signal on to its child. */
  override signalAgent(signal: Deno.Signal): void {
    const pid = this.agentPid;
    if (signal === "SIGKILL" || signal === "SIGTERM") this.supervised = false;
    if (pid === null) return;
    const children = Deno.readTextFileSync(`/proc/${pid}/task/${pid}/children`);
    for (const child of children.match(/\d+/g) ?? []) signalOne(Number(child), signal);
    // nsenter stops when its child does.
    if (signal === "SIGCONT") signalOne(pid, signal);
  }

  /** Uses socket authentication, because root has no password. */
  override root(connectMs = defaultDeadlineMs): Promise<Connection> {
    return Connection.connect({ user: "root", password: "", socketPath: this.socket, connectMs });
  }

  /** Enabled units start at boot, mysql before xenon. */
  protected override async boot(): Promise<void> {
    await this.host.powerOn();
    await this.system.boot();
    await this.system.must(startUnit);
  }

  protected override command(args: readonly string[]): readonly string[] {
    return this.system.command(["xenon", ...args]);
  }

  protected override agentCommand(): readonly string[] {
    return this.command(["agent"]);
  }

  protected override logFiles(): readonly string[] {
    return [this.logPath, this.system.path("/var/log/mysql/error.log")];
  }
}
