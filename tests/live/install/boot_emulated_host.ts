/** Boots the emulated host and two hosts in namespaces for use by hand, until Enter is pressed. Needs root and `make deb`. */
import { joinLines } from "../../../agent/diagnosis/cluster/text.ts";
import { quoteShell } from "../../../lib/text.ts";
import { DebianHosts } from "./debian_hosts.ts";
import { EmulatedHost } from "./emulated_host.ts";

await using hosts = await DebianHosts.open(2);
await using confined = await EmulatedHost.open(hosts.network.client);
const line = (words: readonly string[]) => words.map(quoteShell).join(" ");
const text = joinLines([
  `${confined.address}, with AppArmor:\n  ${line(confined.ssh)}`,
  ...hosts.all.map(({ address, systemd }) => `${address}:\n  ${line(systemd.command(["bash"]))}`),
  "Press Enter to remove the hosts.",
]);
await Deno.stdout.write(new TextEncoder().encode(text));
await Deno.stdin.read(new Uint8Array(1));
