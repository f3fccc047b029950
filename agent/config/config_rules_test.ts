import assert from "node:assert/strict";
import { parseConfig } from "./config.ts";
import { repositorySettings, workDirectoryOf } from "./config_shape.ts";

const s3 = 'url = "s3://backups/a/b/"\ns3-endpoint = "https://s3.example.com/"\n';
const read = (section: string) => parseConfig(`[repository]\n${section}`);

Deno.test("there is no repository unless url is set", () => {
  const result = read('schedule = "0 3 * * *"');
  assert.ok(result.kind !== "wrong");
  assert.equal(repositorySettings(result.config), null);
  assert.equal(workDirectoryOf(result.config), "/var/lib/xenon-work");
});

Deno.test("an S3 repository needs an endpoint and explicit credentials", () => {
  const result = read(`${s3}s3-credentials-file = "/etc/xenon/s3"`);
  assert.ok(result.kind !== "wrong");
  assert.deepEqual(repositorySettings(result.config)?.location, {
    kind: "s3",
    endpoint: "https://s3.example.com",
    region: "us-east-1",
    bucket: "backups",
    virtualHosted: false,
    caFile: null,
    prefix: "a/b/",
    credentials: { file: "/etc/xenon/s3" },
  });
});

Deno.test("each mistake names its key", () => {
  const mistakes = [
    ['url = "backups"', "url"],
    ['url = "s3://backups/../other"', "url"],
    ['url = "s3://backups"', "s3-endpoint"],
    [s3, "s3-credentials-file"],
    ['url = "/backup"\nschedule = "nightly"', "schedule"],
    ['url = "/backup"\ntime-zone = "Berlin"', "time-zone"],
  ] as const;
  for (const [section, key] of mistakes) {
    const result = read(section);
    assert.ok(result.kind === "wrong", section);
    assert.match(JSON.stringify(result.problems), new RegExp(`repository\\.${key} `));
  }
});

Deno.test("a schedule with six fields is accepted with a warning that says how it is read", () => {
  const result = read('url = "/backup"\nschedule = "0 2 * * * *"');
  assert.ok(result.kind !== "wrong");
  assert.match(
    JSON.stringify(result.warnings),
    /schedule has 6 fields.*second 0, minute 2, hour \*/,
  );
});

Deno.test("a malformed address is refused with its key and value", () => {
  for (const address of ["fffff::1", "010.0.0.100", "1::2::3", "::1.2.3.400"]) {
    const endpoint = address.includes(":") ? `[${address}]:1` : `${address}:1`;
    const keys = [
      ["vip", "address", address],
      ["vip", "read-address", address],
      ["mysql", "host", address],
      ["rpc", "bind", address],
      ["server", "endpoint", endpoint],
      ["mysql", "advertise", endpoint],
    ] as const;
    for (const [section, name, value] of keys) {
      const read = parseConfig(`[${section}]\n${name} = "${value}"`);
      const problems = read.kind === "wrong" ? read.problems : [];
      const problem = problems.find(({ key }) => key === `${section}.${name}`);
      assert.ok(problem?.message.includes(value), `${section}.${name} = ${value}`);
    }
  }
});

Deno.test("a virtual IP must be a unicast address", () => {
  const isRefused = (address: string) => {
    const read = parseConfig(`[vip]\ninterface = "eth0"\naddress = "${address}"`);
    return read.kind === "wrong" && read.problems.some(({ key }) => key === "vip.address");
  };
  assert.ok(["0.0.0.0", "255.255.255.255", "224.0.0.1", "::", "ff02::1"].every(isRefused));
  assert.ok(!["10.0.0.255", "240.0.0.1", "fd00::1"].some(isRefused));
});
