/** Looks this host over for the checks of `agent/checks/`. Changes nothing. */
import { toolVersionIn } from "../../backup/xtrabackup/sending.ts";
import { run, succeeded } from "../../lib/process.ts";
import { firstScarce } from "../../mysql/server/data_directory.ts";
import { takesConnections } from "../../mysql/server/reach.ts";
import { writtenDirectories } from "../../mysql/server/server_variables.ts";
import type { Config } from "../config/config_shape.ts";
import { type Endpoint, formatEndpoint, isLoopback } from "../config/endpoint.ts";
import type { HostFacts, LoginFacts, RebuildToolFacts, UnitFacts } from "../checks/host_facts.ts";
import { listensLocally } from "../checks/remedies.ts";
import { hostAddresses } from "../host/addresses.ts";
import { missingHelpers, whyFailed } from "../vip/announcer.ts";
import { createHttpTransport } from "../http/transport.ts";
import { isWritable } from "../host/writable.ts";
import { readBody } from "../http/body.ts";
import { RPC_ANSWER_BYTES_MAX } from "../rpc/wire_rpc.ts";
import { decodeNodeStatus } from "../status/wire_status.ts";
import { checkRewind } from "./rewind_check.ts";
import { ownStart, readServerPlace } from "./server.ts";
import { readServerSettings } from "./server_facts.ts";

const programMs = 5_000;
const reachMs = 2_000;

/** Everything at once, as some of it waits. */
export async function readHostFacts(config: Config): Promise<HostFacts> {
  const { witness } = config.raft;
  const place = await readServerPlace(config);
  const login = witness ? null : await readServerSettings(config, place);
  const inside = login?.kind === "in" ? login : null;
  const [reachable, semiSync, copies, scarceFolder, addresses, helpers, clockKept, port, unit] =
    await Promise.all([
      inside === null ? null : reaches(config, inside),
      inside === null || hasSemiSync(inside),
      inside === null ? null : seeCopies(config, inside),
      witness ? null : firstScarce(
        inside === null ? [place.dataFolder] : writtenDirectories(inside.server.variables),
      ),
      hostAddresses().catch(() => []),
      config.vip === null ? [] : missingHelpers(config.vip, run),
      seeClock(),
      seePort(config),
      seeUnit(),
    ]);
  return {
    config,
    login,
    reachable,
    semiSync,
    copies,
    scarceFolder,
    addresses,
    addressPrograms: helpers.map(whyFailed),
    refusesClients: config.vip === null || await hasNft(),
    clockKept,
    port,
    unit,
    service: witness ? null : place.service,
    ownStart: await ownStart(config),
    stopHook: witness || place.service === null ? null : await seeStopHook(place.service),
    rewind: inside === null ? null : await checkRewind(config, place, inside.server),
    closedFolders: await closedFolders(config),
  };
}

type Inside = LoginFacts & { readonly kind: "in" };

/** Null where its own settings say already that nobody gets in, or where nobody else has to. */
async function reaches({ server: { endpoint } }: Config, { server }: Inside) {
  const { port, skipNetworking } = server.door;
  if (isLoopback(endpoint.host) || skipNetworking || listensLocally(server.door)) return null;
  return await takesConnections({ host: endpoint.host, port }, reachMs);
}

async function hasNft(): Promise<boolean> {
  return succeeded(await run(["nft", "--version"], { deadlineMs: programMs }));
}

async function hasSemiSync({ server: { facts, variables } }: Inside): Promise<boolean> {
  if (facts.semiSyncSource.installed && facts.semiSyncReplica.installed) return true;
  const folder = variables.get("plugin_dir") ?? "";
  const names = ["semisync_source.so", "semisync_master.so"];
  const found = await Promise.all(names.map((name) => isThere(`${folder}/${name}`)));
  return found.includes(true);
}

async function seeCopies({ backup }: Config, { server }: Inside): Promise<RebuildToolFacts> {
  const folder = backup.xtrabackupFolder;
  const [clone, xtrabackup, xbstream, ssh] = await Promise.all([
    isThere(`${server.variables.get("plugin_dir") ?? ""}/mysql_clone.so`),
    toolVersionIn(folder),
    isThere(`${folder}/xbstream`),
    run(["ssh", "-V"], { deadlineMs: programMs }),
  ]);
  return { clone, xtrabackup, xbstream, ssh: succeeded(ssh) };
}

/** A file that may not be looked at may be there. */
async function isThere(path: string): Promise<boolean> {
  return await Deno.stat(path).then(
    () => true,
    (error) => !(error instanceof Deno.errors.NotFound),
  );
}

async function seeClock(): Promise<boolean | null> {
  const command = ["timedatectl", "show", "--property=NTPSynchronized", "--value"];
  const result = await run(command, { deadlineMs: programMs });
  const said = result.stdoutTail.trim();
  return succeeded(result) && said !== "" ? said === "yes" : null;
}

async function seePort({ rpc, server }: Config): Promise<HostFacts["port"]> {
  const { port } = server.endpoint;
  try {
    using listener = Deno.listen({ hostname: rpc.bindHost, port });
    void listener;
    return null;
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrInUse)) {
      return error instanceof Deno.errors.PermissionDenied ? null : "foreign";
    }
  }
  return await agentAt({ host: rpc.bindHost, port }) === server.id ? null : "taken";
}

/** The name of the agent that listens there; null for any other program. */
async function agentAt(endpoint: Endpoint): Promise<string | null> {
  // Not fetch, which asks the proxy that an operator's shell may name.
  const transport = createHttpTransport();
  const url = new URL(`http://${formatEndpoint(endpoint)}/status`);
  const signal = AbortSignal.timeout(reachMs);
  try {
    const init = { method: "GET", headers: {}, body: new Uint8Array(), signal };
    const answer = await transport.send(url, init);
    const body = await readBody(answer, { bytesMax: RPC_ANSWER_BYTES_MAX, signal });
    if (body.kind !== "read") return null;
    const decoded = decodeNodeStatus(JSON.parse(new TextDecoder().decode(body.bytes)));
    return decoded.kind === "decoded" ? decoded.status.id : null;
  } catch {
    // Whoever that is, it does not speak like an agent.
    return null;
  } finally {
    transport.close();
  }
}

/** Null where no unit of systemd runs the agent. */
async function seeUnit(): Promise<UnitFacts | null> {
  const properties = "--property=LoadState,After,User,AmbientCapabilities";
  const command = ["systemctl", "--no-ask-password", "show", properties, "--", "xenon"];
  const result = await run(command, { deadlineMs: programMs });
  const value = (name: string) =>
    new RegExp(`^${name}=(.*)$`, "m").exec(result.stdoutTail)?.[1]?.trim() ?? "";
  if (!succeeded(result) || value("LoadState") !== "loaded") return null;
  return {
    after: value("After").split(/\s+/),
    user: value("User"),
    capabilities: value("AmbientCapabilities").split(/\s+/),
  };
}

async function seeStopHook(service: string): Promise<HostFacts["stopHook"]> {
  const command = [
    "systemctl",
    "--no-ask-password",
    "show",
    "--property=Id,LoadState,ExecStop",
    "--",
    service,
  ];
  const { stdoutTail: text } = await run(command, { deadlineMs: programMs });
  const unit = /^Id=(.+)$/m.exec(text)?.[1];
  if (unit === undefined || !/^LoadState=loaded$/m.test(text)) return null;
  return { unit, commands: text.match(/(?<=^ExecStop=).+/gm) ?? [] };
}

async function closedFolders({ raft, log }: Config): Promise<HostFacts["closedFolders"]> {
  const folders = [
    { key: "raft.meta-datadir", path: raft.metaFolder },
    ...log.file === null ? [] : [{ key: "log.file", path: parentOf(log.file) }],
  ];
  const closed = await Promise.all(folders.map(({ path }) => isClosed(path)));
  return folders.filter((_, index) => closed[index]);
}

/** What is missing is made by the agent, in the nearest folder that is there. */
async function isClosed(path: string): Promise<boolean> {
  return path === "/" || await isThere(path)
    ? !await isWritable(path)
    : await isClosed(parentOf(path));
}

function parentOf(path: string): string {
  return path.replace(/\/[^/]*\/?$/, "") || "/";
}
