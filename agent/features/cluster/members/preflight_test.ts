/** The preflight, with in-memory agents and a table of login results. */
import assert from "node:assert/strict";
import type { LoginProbeResult } from "../../../../mysql/client/login_probe.ts";
import type { Fingerprint } from "../../../schemas/cluster.ts";
import { examine, type PreflightResult, runPreflight } from "./preflight.ts";
import { PreflightCalls } from "./preflight_node.ts";
import { RpcError } from "../../../schemas/rpc.ts";
import { versionRefusal, worksBetweenVersions } from "../../../schemas/mixed_versions.ts";
import { type CallResult, errorResult } from "../../../transport/rpc/calls.ts";

const ids = ["10.0.0.1:8801", "10.0.0.2:8801", "10.0.0.3:8801"] as const;
const [first, second, third] = ids;
const unknownMethod: CallResult = {
  failed: { kind: "rpc", name: "methodNotFound", message: "unknown" },
};

/** Fake hosts with injectable faults. */
class Hosts {
  /** Logins that fail, by "FROM TO". */
  readonly failing = new Map<string, LoginProbeResult>();
  readonly otherVersion = new Set<string>();
  /** Why a server refuses to create an account. */
  readonly refusing = new Map<string, string>();
  bindAddress = "*";
  /** Accounts that are there now. */
  readonly accounts = new Set<string>();
  /** Accounts that were used. */
  readonly tried = new Set<string>();
  /** Nodes that belong to a cluster already. */
  readonly members = new Set<string>();

  checkNodes(members: readonly string[], newNodes: readonly string[]): Promise<readonly string[]> {
    const parts = { self: first, peers: { call: this.#call }, own: this.#calls(first) };
    const nodes = { members: members.map(fingerprintOf), newNodes: newNodes.map(fingerprintOf) };
    return runPreflight(parts, { ...nodes, leader: members[0] ?? "" });
  }

  /** Examines existing members. */
  examine(members: readonly string[]): Promise<PreflightResult> {
    const parts = { self: first, peers: { call: this.#call }, own: this.#calls(first) };
    const newNodes = members.map(fingerprintOf);
    return examine(parts, { members: [], newNodes, leader: first, existing: true });
  }

  readonly #call = async (id: string, { method, params }: { method: string; params: unknown }) => {
    if (this.otherVersion.has(id) && !worksBetweenVersions(method)) {
      return errorResult("version", versionRefusal(id));
    }
    const serve = this.#calls(id).methods()[method];
    if (serve === undefined && method !== "node.ping") return unknownMethod;
    const context = { from: null, cluster: null, remote: "", signal: new AbortController().signal };
    try {
      return { ok: await serve?.(params, context) } as CallResult;
    } catch (error) {
      // Other errors appear only in the remote log.
      const reason = error instanceof RpcError ? error.message : `Node ${id} has a fault`;
      return { failed: { kind: "rpc", name: "refused", message: reason } } as const;
    }
  };

  #calls(id: string): PreflightCalls {
    const at = (host: string) => `${host}:8801`;
    return new PreflightCalls({
      self: id,
      peers: { call: this.#call },
      clock: { after: () => () => {} },
      source: { host: id.slice(0, -":8801".length), port: 3306 },
      member: () => this.members.has(id),
      temporaryAccounts: {
        create: ({ member, existing }) => {
          if (member && existing) {
            this.accounts.add("of a replica");
            return Promise.resolve("of a replica");
          }
          const reason = this.refusing.get(id);
          if (reason !== undefined) return Promise.reject(new Error(reason));
          this.accounts.add(`trial at ${id}`);
          return Promise.resolve(`trial at ${id}`);
        },
        drop: (user) => {
          this.accounts.delete(user);
          return Promise.resolve();
        },
        listenAddress: () => {
          const files = { bind_address: "/etc/mysql/mysql.conf.d/mysqld.cnf" };
          const { bindAddress } = this;
          return Promise.resolve({ port: 3306, bindAddress, skipNetworking: false, files });
        },
        probeLogin: ({ host, user }) => {
          assert.ok(this.accounts.has(user), user);
          this.tried.add(user);
          const failure = this.failing.get(`${id} ${at(host)}`);
          return Promise.resolve(failure ?? { ...inside, serverUuid: at(host) });
        },
      },
    });
  }
}

const server = { version: "9.7.4", dataFolder: "/var/lib/mysql", lowerCaseTableNames: 0 };
const inside = { kind: "in", serverUuid: "", serverId: 1, greetingMs: 1, loggedInMs: 2 } as const;

function fingerprintOf(id: string): Fingerprint {
  const config = {
    vip: "",
    heartbeatMs: 1,
    electionMs: 2,
    listensLocally: "",
    outdated: false,
    hostName: "",
  };
  return { config, id, server: { ...server, uuid: id, serverId: ids.indexOf(id as typeof first) } };
}

function failed(errorNumber: number, message: string): LoginProbeResult {
  const reason = errorNumber === 0 ? "refused" : "denied";
  const connected = errorNumber !== 0;
  return {
    kind: "failed",
    reason,
    errorNumber,
    because: `Cannot connect to 10.0.0.2:3306: ${message}`,
    detail: message,
    connected,
    greetingMs: connected ? 1 : null,
  };
}

Deno.test("nodes that reach each other pass, and the temporary accounts are dropped", async () => {
  const hosts = new Hosts();
  assert.deepEqual(await hosts.checkNodes([], ids), []);
  assert.equal(hosts.accounts.size, 0);
});

Deno.test("members are examined with the accounts that they have", async () => {
  const hosts = new Hosts();
  for (const id of ids) hosts.members.add(id);
  hosts.failing.set(`${first} ${second}`, failed(1045, "Access denied for user 'repl'@'db1'"));
  const { unlike, unreached } = await hosts.examine(ids);
  assert.deepEqual(unlike, []);
  assert.match(unreached.join(), /^10\.0\.0\.1:8801 cannot log in to MySQL on 10\.0\.0\.2/);
  assert.doesNotMatch([...hosts.tried].join(), /trial/);
});

Deno.test("nodes with the same failure share one message, with the line to change", async () => {
  const hosts = new Hosts();
  hosts.bindAddress = "127.0.0.1";
  const refused = failed(0, "connect ECONNREFUSED 10.0.0.2:3306");
  for (const from of [first, third]) hosts.failing.set(`${from} ${second}`, refused);
  assert.deepEqual(await hosts.checkNodes([], ids), [
    `${first} and ${third} cannot log in to MySQL on ${second}: connect ECONNREFUSED ` +
    '10.0.0.2:3306; bind_address is 127.0.0.1, so no other host can connect: change "bind-address = 127.0.0.1" ' +
    `to "bind-address = *" in /etc/mysql/mysql.conf.d/mysqld.cnf on ${second} and restart MySQL`,
  ]);
  assert.equal(hosts.accounts.size, 0);
});

Deno.test("an unknown host name is reported with its fix", async () => {
  const hosts = new Hosts();
  const unknown = { ...failed(0, "getaddrinfo db2"), code: "ENOTFOUND" };
  hosts.failing.set(`${first} ${second}`, unknown);
  const [message = ""] = await hosts.checkNodes([], ids);
  assert.match(message, /getaddrinfo db2; add the host name .* to DNS/);
});

Deno.test("a wrong password is reported once for all clients", async () => {
  const hosts = new Hosts();
  for (const [from, host] of [[first, "10.0.0.1"], [third, "db3"]] as const) {
    const text = `Access denied for user 'trial'@'${host}' (using password: YES)`;
    hosts.failing.set(`${from} ${second}`, failed(1045, text));
  }
  const [message = "", ...more] = await hosts.checkNodes([], ids);
  assert.deepEqual(more, []);
  assert.match(message, /1045: Access denied for user 'trial' .*same replication\.passwd/);
});

Deno.test("a password that the leader's server refuses keeps a new node out, naming the key", async () => {
  const hosts = new Hosts();
  const reason = "Cannot make an account with replication.passwd: its policy refuses it";
  hosts.refusing.set(first, reason);
  assert.deepEqual(await hosts.checkNodes([first, second], [third]), [`${first}: ${reason}`]);
  assert.deepEqual(await hosts.checkNodes([second, first], [third]), [], "a follower makes none");
});

Deno.test("a problem between existing members does not block a new one", async () => {
  const hosts = new Hosts();
  const refused = failed(0, "connect ECONNREFUSED 10.0.0.2:3306");
  hosts.failing.set(`${first} ${second}`, refused);
  hosts.failing.set(`${third} ${second}`, refused);
  assert.deepEqual(await hosts.checkNodes([first, second], [third]), []);
  hosts.failing.delete(`${first} ${second}`);
  assert.equal((await hosts.checkNodes([first, second], [third])).length, 1);
});

Deno.test("a new node or a leader of another version fails the preflight", async () => {
  const hosts = new Hosts();
  hosts.otherVersion.add(second);
  assert.match((await hosts.checkNodes([], ids)).join(), /finish the upgrade/);
  assert.match((await hosts.checkNodes([second, first], [third])).join(), /finish the upgrade/);
});
