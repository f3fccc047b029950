/** Names that nobody can look up make logins slow: an agent and a replica wait for them. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { skippable, whyMissing, whyNoNamespaces } from "../programs.ts";

const lab = new URL("slow_names_lab.ts", import.meta.url).pathname;

/** A name server that never answers costs a login six seconds here, and ten to thirty elsewhere. */
const world = `set -e
ip link set lo up
for number in 1 2; do ip address add 10.77.0.$number/24 dev lo; done
printf 'nameserver 127.0.0.53\\noptions timeout:3 attempts:2\\n' > "$1"
mount --bind "$1" "$(readlink -f /etc/resolv.conf)"
shift
exec "$@"`;

Deno.test({
  ...skippable(
    "logins that wait for a silent name server come through",
    whyNoNamespaces() ?? whyMissing("ip", "iproute2"),
  ),
  fn: async () => {
    const resolver = Deno.makeTempFileSync();
    try {
      const program = [Deno.execPath(), "run", "--quiet", "-A", lab];
      const command = ["unshare", "--mount", "--net", "bash", "-c", world, "bash", resolver];
      const result = await run([...command, ...program], { deadlineMs: 180_000 });
      assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
    } finally {
      Deno.removeSync(resolver);
    }
  },
});
