import assert from "node:assert/strict";
import { dirname } from "node:path";
import { blockingProfile } from "./apparmor.ts";

const loaded = "/sys/kernel/security/apparmor/profiles";
const profile = "/etc/apparmor.d/usr.sbin.mysqld";
const local = "/etc/apparmor.d/local/usr.sbin.mysqld";
const enforced = { [loaded]: "/usr/sbin/mysqld (enforce)\n" };

async function isBlocked(files: Readonly<Record<string, string>>): Promise<boolean> {
  const root = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(root, { recursive: true }));
  const packaged =
    "/usr/sbin/mysqld {\n  /var/lib/mysql/** rwk,\n  #include <local/usr.sbin.mysqld>\n}\n";
  for (const [path, text] of Object.entries({ [profile]: packaged, ...files })) {
    await Deno.mkdir(dirname(root + path), { recursive: true });
    await Deno.writeTextFile(root + path, text);
  }
  return await blockingProfile("/usr/sbin/mysqld", "/var/lib/xenon-work", root) !== null;
}

Deno.test("an enforced profile must allow reading, writing and locking below the directory", async () => {
  const rules = [
    ["", true],
    ["# /var/lib/xenon-work/** rwk,", true],
    ["/var/lib/xenon-work/* rwk,", true],
    ["/var/lib/xenon-work/** rw,", true],
    ["/var/** rwk,\ndeny /var/lib/xenon-*/** w,", true],
    ["/var/lib/xenon-work/** rwk, # backups", false],
    ['owner "/{srv,var/lib}/xenon-work/**" rwk,', false],
  ] as const;
  for (const [rule, blocked] of rules) {
    assert.equal(await isBlocked({ ...enforced, [local]: rule }), blocked, rule);
  }
});

Deno.test("a profile that is not enforced blocks nothing", async () => {
  const enabled = { "/sys/module/apparmor/parameters/enabled": "Y\n" };
  assert.equal(await isBlocked(enabled), true);
  const hosts = [
    {},
    { ...enabled, [loaded]: "/usr/sbin/mysqld (complain)\n" },
    { ...enabled, "/etc/apparmor.d/disable/usr.sbin.mysqld": "" },
    { ...enabled, [profile]: "# Intentionally empty\n" },
  ];
  for (const files of hosts) assert.equal(await isBlocked(files), false);
});
