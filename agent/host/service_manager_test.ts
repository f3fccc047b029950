import assert from "node:assert/strict";
import { findServiceManager, stopPlanOf } from "./service_manager.ts";
import { reportTo } from "./service_status.ts";

/** A Unix datagram socket like systemd's. Deno has none, and every Debian host has perl. */
const listener = `use IO::Socket::UNIX; use Socket; $| = 1;
my $path = $ARGV[0] =~ s/^@/\\0/r;
my $socket = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => $path) or die $!;
print "listening\\n";
for (1..2) { defined $socket->recv(my $text, 4096) or die $!; print "$text\\n"; }`;

async function withSocket(path: string, use: () => void): Promise<string> {
  const child = new Deno.Command("perl", {
    args: ["-e", listener, path],
    stdout: "piped",
    signal: AbortSignal.timeout(20_000),
  }).spawn();
  let heard = "";
  for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
    if (heard === "") use();
    heard += text;
  }
  assert.equal((await child.status).code, 0);
  return heard;
}

for (const kind of ["path", "abstract name"]) {
  Deno.test(`notifications reach the service manager's ${kind}, which children do not inherit`, async () => {
    const directory = await Deno.makeTempDir({ prefix: "xenon-notify-" });
    try {
      const path = `${kind === "path" ? "" : "@"}${directory}/socket`;
      const heard = await withSocket(path, () => {
        Deno.env.set("NOTIFY_SOCKET", path);
        Deno.env.set("WATCHDOG_USEC", "10000000");
        Deno.env.set("WATCHDOG_PID", String(Deno.pid));
        const manager = findServiceManager();
        assert.equal(manager?.watchdogMs, 10_000);
        assert.equal(manager?.send("READY=1"), true);
        assert.equal(manager?.send("STATUS=Följer"), true);
        assert.equal(Deno.env.get("NOTIFY_SOCKET"), undefined);
      });
      assert.equal(heard, "listening\nREADY=1\nSTATUS=Följer\n");
    } finally {
      await Deno.remove(directory, { recursive: true });
    }
  });
}

Deno.test("a notification without a listener is lost without an error", () => {
  Deno.env.set("NOTIFY_SOCKET", "/nonexistent/socket");
  const manager = findServiceManager();
  assert.equal(manager?.send("READY=1"), false);
  assert.equal(manager?.watchdogMs, null);
  assert.equal(findServiceManager(), null);
});

Deno.test("systemd's jobs show whether the agent restarts and whether MySQL keeps running", () => {
  const plan = (...jobs: string[]) => {
    const lines = jobs.map((job, id) => ` ${id} ${job}  waiting\n`).join("");
    const cgroups = "1:cpu:/\n0::/system.slice/xenon.service\n";
    const { restarts, serverStays } = stopPlanOf(lines, { cgroups, serverUnit: "mysql" });
    return [restarts, serverStays];
  };
  assert.deepEqual(plan(), [false, true]);
  assert.deepEqual(plan("xenon.service restart"), [true, true]);
  assert.deepEqual(plan("xenon.service stop", "cron.service restart"), [false, true]);
  assert.deepEqual(plan("xenon.service restart", "mysql.service restart"), [true, false]);
});

const log = { write: () => {} };

Deno.test("the agent reports readiness, status and stopping to systemd", async () => {
  const heard: string[] = [];
  const { promise: again, resolve } = Promise.withResolvers<void>();
  const send = (word: string) => {
    heard.push(word);
    if (heard.filter((one) => one === "WATCHDOG=1").length === 3) resolve();
    return true;
  };
  {
    const message = () => "Leading\nterm 4";
    using reports = reportTo({ send, watchdogMs: 40 }, { message, log });
    await again;
    reports.stopping();
  }
  assert.deepEqual(heard.filter((word) => word !== "WATCHDOG=1"), [
    "READY=1",
    "STATUS=Leading term 4",
    "STOPPING=1",
  ]);
});
