/** `npm install -g` and `deno install -g`: each gives a xenon that works outside the checkout. */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { skippable } from "../../programs.ts";
import { assertSafe } from "../../../sandbox/safety.ts";

const root = new URL("../../../", import.meta.url).pathname;
const installMs = 300_000;
const demoMs = 300_000;

/** A checkout without history has no git address. */
const commit = await run(["git", "-C", root, "rev-parse", "HEAD"], { deadlineMs: 10_000 });

Deno.test({
  ...skippable(
    "npm installs xenon from a git address, and its cluster survives two killed leaders",
    succeeded(commit) ? null : "this is not a git checkout; run: git clone, and test there",
  ),
  fn: async () => {
    using directory = new TemporaryDirectory();
    const address = `git+file://${root.replace(/\/$/, "")}#${commit.stdoutTail.trim()}`;
    const xenon = await install(directory.path, address);
    const demo = await xenon(["demo", "--mysqld", await findMysqld(), "--writers", "2"], demoMs);
    assertSafe(/\b0 lost\b/.test(demo), demo);
  },
});

Deno.test("npm installs xenon from its own tarball", async () => {
  using directory = new TemporaryDirectory();
  await must(["npm", "pack", "--silent", "--pack-destination", directory.path], root);
  const [tarball] = [...Deno.readDirSync(directory.path)].map(({ name }) => name);
  const xenon = await install(directory.path, `${directory.path}/${tarball}`);
  assert.match(await xenon(["help", "cluster", "add"], installMs), /^Usage: xenon cluster add /);
});

Deno.test(
  skippable("an installation by npm sets up a host, with any configuration", whyNoDebianHosts()),
  async () => {
    using directory = new TemporaryDirectory();
    await must(["npm", "pack", "--silent", "--pack-destination", directory.path], root);
    const [tarball] = [...Deno.readDirSync(directory.path)].map(({ name }) => name);
    await install(directory.path, `${directory.path}/${tarball}`);
    await using hosts = await DebianHosts.open(1, `${directory.path}/${tarball}`);
    const host = hosts.host(1);
    await must(["cp", "-r", `${directory.path}/prefix`, host.systemd.path("/opt/npm")], "/");
    const xenon = "/opt/npm/bin/xenon --config /srv/xenon.toml";
    const init = `${xenon} init --invite ${host.address}`;
    await host.refuses(`chown nobody /opt/npm; ${init}`, /can write to \/opt\/npm/);
    await host.must(`chown root /opt/npm; ${init}
      systemctl is-active xenon; ${xenon} ping
      systemctl show -P ExecStop mysql | grep '/srv/xenon.toml /opt/npm/'
      /opt/npm/bin/xenon uninstall --yes; test ! -e /etc/systemd/system/xenon.service.d`);
  },
);

Deno.test("deno installs xenon from its unpacked tarball", async () => {
  using directory = new TemporaryDirectory();
  await must(["npm", "pack", "--silent", "--pack-destination", directory.path], root);
  const [tarball] = [...Deno.readDirSync(directory.path)].map(({ name }) => name);
  await must(["tar", "-xzf", `${tarball}`], directory.path);
  const deno = Deno.execPath();
  const place = ["--global", "--allow-all", "--name", "xenon", "--root", `${directory.path}/deno`];
  await must([deno, "install", "--quiet", ...place, `${directory.path}/package/main.ts`], "/");
  // The installed script looks for Deno in the PATH.
  const path = `PATH=${deno.replace(/\/[^/]+$/, "")}:/usr/bin:/bin`;
  const xenon = ["env", path, `${directory.path}/deno/bin/xenon`];
  assert.match(await must([...xenon, "version"], "/"), /^xenon \d/);
  const help = await must([...xenon, "help", "cluster", "add"], "/");
  assert.match(help, /^Usage: xenon cluster add /);
});

type Xenon = (words: readonly string[], deadlineMs: number) => Promise<string>;

/**
 * Installs xenon in a test directory, and returns a function that runs it with only its own cache.
 */
async function install(directory: string, source: string): Promise<Xenon> {
  const where = ["--global", "--prefix", `${directory}/prefix`, "--prefer-offline"];
  await must(["npm", "install", ...where, source], directory);
  const env = [
    "env",
    "-i",
    "PATH=/usr/bin:/bin",
    `HOME=${directory}`,
    `XENON_HOME=${directory}/cache`,
  ];
  const xenon: Xenon = async (words, deadlineMs) => {
    const command = [...env, `${directory}/prefix/bin/xenon`, ...words];
    return await must(command, "/", deadlineMs);
  };
  assert.match(await xenon(["version"], installMs), /^xenon \d/);
  return xenon;
}

async function must(
  command: readonly string[],
  directory: string,
  deadlineMs = installMs,
): Promise<string> {
  const result = await run(command, { deadlineMs, directory });
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
  return result.stdoutTail;
}
