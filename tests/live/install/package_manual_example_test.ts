/** The manual's start from config.example.toml, with agents in the foreground and then as services. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import { succeeded } from "../../../lib/process.ts";
import { fillIn } from "../../fakes/example_config.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";
import { skippable } from "../../programs.ts";
import { type DebianHost, DebianHosts, whyNoDebianHosts } from "./debian_hosts.ts";
import { Operator } from "./manual.ts";
import { primaryLast, primaryOf } from "./manual_jobs.ts";

const checkout = new URL("../../../", import.meta.url).pathname;
const [copy = [], start = [], keep = []] = codeBlocks(
  "install.md",
  "Start from the example configuration",
).map((block) => block.trim().split("\n"));

Deno.test(
  skippable("the manual starts a cluster from the example configuration", whyNoDebianHosts()),
  async () => {
    await using hosts = await DebianHosts.open(3, `${checkout}dist/xenon`);
    const { all } = hosts;
    const operator = new Operator(hosts);
    for (const { systemd } of all) {
      Deno.copyFileSync(
        `${checkout}config.example.toml`,
        systemd.path("/root/config.example.toml"),
      );
    }
    for (const line of copy) await operator.enter(line, all);
    for (const { systemd, address } of all) {
      const path = systemd.path("/etc/xenon/xenon.toml");
      const text = fillIn(Deno.readTextFileSync(path), { "server.endpoint": address });
      Deno.writeTextFileSync(path, text);
    }
    for (const line of start) await enter(line, hosts, operator);

    const crashed = await primaryOf(all);
    await crashed.sql("CREATE DATABASE shop");
    await crashed.must("xenon status --wait --timeout 300; xenon mysql kill");
    const successor = await primaryOf(all.filter((host) => host !== crashed));
    assert.equal((await successor.sql("SHOW DATABASES LIKE 'shop'")).length, 1);
    await successor.must("xenon status --wait --timeout 300");

    for (const host of await primaryLast(all)) {
      await interruptAgent(host);
      for (const line of keep) await operator.enter(line, [host]);
      await host.must("systemctl is-active xenon; systemctl is-enabled xenon");
      await host.refuses("systemctl is-enabled mysql", /disabled/);
    }
  },
);

/** The hosts have no ssh, and the operator has only one terminal. */
async function enter(line: string, hosts: DebianHosts, operator: Operator): Promise<void> {
  const [command = "", comment = ""] = line.split(/ +# /);
  const named = [...line.matchAll(/10\.0\.0\.(\d)/g)].map(([, digit]) => hosts.host(Number(digit)));
  const [, file, directory] = /^scp -p (\S+) \S+:(\S+)$/.exec(command) ?? [];
  if (file !== undefined && directory !== undefined) {
    const source = hosts.host(1).systemd.path(file);
    for (const { systemd } of named) {
      Deno.copyFileSync(source, systemd.path(directory + file.split("/").at(-1)));
    }
  } else if (command.startsWith("xenon agent")) {
    for (const host of named) {
      await host.must(`setsid --fork sh -c 'echo $$ >agent.pid; exec ${command}' >agent.log 2>&1`);
      await waitFor(async () => succeeded(await host.run("xenon ping")));
    }
  } else if (comment.includes("exits with 1")) {
    await operator.enter(`${command}; test $? = 1 # ${comment}`, hosts.all);
  } else await operator.enter(line, hosts.all);
}

/** Ctrl-C signals the whole process group. */
async function interruptAgent(host: DebianHost): Promise<void> {
  await host.must("kill -INT -$(cat agent.pid)");
  await waitFor(async () => !succeeded(await host.run("kill -0 $(cat agent.pid)")));
}
