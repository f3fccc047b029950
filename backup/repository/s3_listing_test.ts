import assert from "node:assert/strict";
import { readListing } from "./s3_listing.ts";

const time = "2027-01-02T03:04:05.000Z";

function page(keys: readonly string[], end: string): string {
  const entries = keys.map((key, size) =>
    `<Contents>\n <Key>${key}</Key><LastModified>${time}</LastModified><ETag>&quot;1&quot;</ETag>` +
    `<Size>${size}</Size><Owner><ID>1</ID></Owner></Contents>`
  );
  return `<ListBucketResult xmlns="x"><KeyCount>2</KeyCount>${entries.join("")}${end}`;
}

Deno.test("a listing gives keys below the root, with their escapes resolved", () => {
  const end = "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b" +
    "</NextContinuationToken></ListBucketResult>";
  const modifiedAt = Date.parse(time);
  assert.deepEqual(readListing(page(["r&amp;d/a&#x9;&lt;", "<![CDATA[r&d/é]]>"], end), "r&d/"), {
    objects: [{ key: "a\t<", bytes: 0, modifiedAt }, { key: "é", bytes: 1, modifiedAt }],
    next: "a&b",
  });
});

Deno.test("the last page has no token, and a truncated response is no listing", () => {
  const end = "<IsTruncated>false</IsTruncated></ListBucketResult>";
  assert.deepEqual(readListing(page([], end), ""), { objects: [], next: null });
  assert.equal(readListing(page(["a"], ""), ""), null);
});
