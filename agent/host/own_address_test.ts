import assert from "node:assert/strict";
import { localAddressOf, loopbackOnlyWarning } from "./own_address.ts";

Deno.test("localAddressOf() detects a host name that resolves to loopback", async () => {
  const hosts: Readonly<Record<string, string>> = { db1: "127.0.1.1", db2: "10.0.0.2" };
  const find = (name: string) => {
    const address = hosts[name];
    return address === undefined ? Promise.reject(new Error("unknown")) : Promise.resolve(address);
  };
  const found = ["db1", "db2", "db3", "localhost", "127.0.0.1", "::1", "0.0.0.0"];
  assert.deepEqual(await Promise.all(found.map((name) => localAddressOf(name, find))), [
    "127.0.1.1",
    ...Array(6).fill(""),
  ]);
  assert.match(
    loopbackOnlyWarning("db1", "127.0.1.1"),
    /^db1 resolves to 127\.0\.1\.1 on this host.*\/etc\/hosts/,
  );
});
