import assert from "node:assert/strict";
import { confiningProfile, installRule } from "./apparmor.ts";
import { appArmorRule } from "../../backup/files/apparmor_rule.ts";

const loaded = "/sys/kernel/security/apparmor/profiles";
const file = "/etc/apparmor.d/usr.sbin.mysqld";
const localFile = "/etc/apparmor.d/local/usr.sbin.mysqld";
const packaged = "/usr/sbin/mysqld {\n  #include <local/usr.sbin.mysqld>\n}\n";

/** `allowed` are the directories of the loaded profile; null if it is not loaded. */
function profileOn(files: Record<string, string>, allowed: readonly string[] | null = []) {
  const all: Record<string, string> = { [file]: packaged, ...files };
  return confiningProfile("/sbin/mysqld", "/var/lib/xenon-work", {
    read: (path) => all[path] ?? null,
    realPath: (path) => Promise.resolve(path.replace(/^\/sbin/, "/usr/sbin")),
    allows: (_name, path) => allowed && allowed.some((directory) => path.startsWith(directory)),
  });
}

Deno.test("the loaded profile decides which directories are denied, not its files", async () => {
  const denied = { file, localFile, hasRule: false, deniesWorkDirectory: true };
  assert.deepEqual(await profileOn({}), denied);
  assert.deepEqual(await profileOn({ [localFile]: `# ${appArmorRule}` }), denied);
  assert.deepEqual(await profileOn({ [localFile]: appArmorRule }), { ...denied, hasRule: true });
  assert.deepEqual(await profileOn({ [file]: "/usr/sbin/mysqld {\n}" }), {
    ...denied,
    localFile: null,
  });
  assert.deepEqual(await profileOn({}, ["/var/lib/xenon-work/"]), {
    ...denied,
    deniesWorkDirectory: false,
  });
  assert.equal(await profileOn({}, ["/"]), null);
});

Deno.test("a profile that is not enforced denies nothing", async () => {
  const named = { [file]: "profile mysqld /usr/sbin/mysqld {\n}" };
  assert.notEqual(await profileOn({ ...named, [loaded]: "mysqld (enforce)\n" }), null);
  assert.equal(await profileOn({}, null), null);
  const hosts = [
    { [loaded]: "/usr/sbin/mysqld (complain)\n" },
    { [file]: "/usr/sbin/mysqld flags=(complain) {\n}" },
    { "/etc/apparmor.d/force-complain/usr.sbin.mysqld": "" },
    { [file]: "# Intentionally empty\n" },
  ];
  for (const files of hosts) assert.equal(await profileOn(files), null);
});

Deno.test("the rule is added once, after the operator's rules, and only if the profile loads", async () => {
  const directory = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  const profile = { file, localFile: `${directory}/local` };
  const text = () => Deno.readTextFile(profile.localFile);
  await installRule(profile, "true");
  assert.ok((await text()).endsWith(`\n${appArmorRule}\n`));

  const own = "/data/** rwk, # without a line break";
  await Deno.writeTextFile(profile.localFile, own);
  await assert.rejects(installRule(profile, "false"), /exited with code 1/);
  assert.equal(await text(), own);
  await installRule(profile, "true");
  await installRule(profile, "true");
  const rules = (await text()).split("\n").filter((line) => !line.startsWith("#"));
  assert.deepEqual(rules, [own, appArmorRule, ""]);
});
