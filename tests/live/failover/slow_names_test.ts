/** Agents and replicas wait for logins that an unresponsive DNS server delays. */
import assert from "node:assert/strict";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { skippable, whyMissing, whyNoNamespaces } from "../../programs.ts";

const script = new URL("./slow_names_script.ts", import.meta.url).pathname;

/** An unresponsive DNS server delays a login by 6 s here, and by 10 to 30 s with usual settings. */
const world = `set -e
ip link set lo up
for number in 1 2; do ip address add 10.77.0.$number/24 dev lo; done
printf 'nameserver 127.0.0.53\\noptions timeout:3 attempts:2\\n' > "$1"
mount --bind "$1" "$(readlink -f /etc/resolv.conf)"
shift
exec "$@"`;

Deno.test({
  ...skippable(
    "logins succeed although DNS does not respond",
    whyNoNamespaces() ?? whyMissing("ip", "iproute2"),
  ),
  fn: async () => {
    const resolver = Deno.makeTempFileSync();
    try {
      const program = [Deno.execPath(), "run", "--quiet", "-A", script];
      const command = ["unshare", "--mount", "--net", "bash", "-c", world, "bash", resolver];
      const result = await run([...command, ...program], { deadlineMs: 180_000 });
      assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
    } finally {
      Deno.removeSync(resolver);
    }
  },
});
