import assert from "node:assert/strict";
import {
  clusterUpstream,
  gtids,
  plainUpstream,
  standbyFacts,
  uuid,
} from "../../../../tests/fakes/standby.ts";
import { position } from "../../../schemas/positions.ts";
import {
  permanentLoss,
  readHistory,
  refuseRetry,
  relayLogHandling,
  reseed,
  sourceBehind,
  type StandbyFacts,
} from "./divergence.ts";

/** The source has the UUID a. */
const source = (logged: string) => ({ origin: uuid("a"), logged: position(gtids(logged)) });
const plainLoss = (facts: StandbyFacts, logged: string) =>
  permanentLoss(facts, source(logged), plainUpstream, null);

Deno.test("a commit that waits for its acknowledgement is not lost", async () => {
  const row = {
    uuid: uuid("a"),
    id: 1,
    executed: gtids("a:1-4"),
    owned: gtids("a:5#71"),
    purged: "",
    Value: "9",
  };
  const history = await readHistory(() => Promise.resolve([row]));
  assert.equal(permanentLoss(standbyFacts("a:1-5"), history, plainUpstream, null), null);
  assert.ok(permanentLoss(standbyFacts("a:1-6"), history, plainUpstream, null));
});

Deno.test("a plain source can lose permanently only the transactions of its own UUID", () => {
  assert.match(plainLoss(standbyFacts("a:1-5"), "a:1-4") ?? "", /a:5\b/);
  assert.equal(plainLoss(standbyFacts("a:1-5"), "a:1-9"), null);
  assert.equal(plainLoss(standbyFacts("a:1-5,b:1-5"), "a:1-5,b:1"), null);
});

Deno.test("only a cluster may rewind what was received but not applied", () => {
  const facts = standbyFacts("a:1-4", { received: "a:1-5" });
  assert.equal(permanentLoss(facts, source("a:1-4"), clusterUpstream, null), null);
  assert.ok(plainLoss(facts, "a:1-4"));
});

Deno.test("a primary must have the transactions of earlier primaries, unless it was replaced", () => {
  const lossIn = (term: number) =>
    permanentLoss(standbyFacts("b:1-5,e:1-3"), source("b:1-4"), clusterUpstream, {
      term,
      origins: [uuid("b"), uuid("a")],
    });
  assert.ok(lossIn(3));
  assert.equal(lossIn(2), null);
});

Deno.test("the receiver's error proves a loss after the same server has reused the GTIDs", () => {
  const receiverError = "Replica has more GTIDs than the source has";
  const refusedBy = (server: string) =>
    standbyFacts("a:1-5", { receiverError, sourceUuid: uuid(server) });
  assert.ok(plainLoss(refusedBy("a"), "a:1-9"));
  assert.equal(plainLoss(refusedBy("b"), "a:1-9"), null);
});

Deno.test("a plain source is behind if it lacks transactions that did not begin in this cluster", () => {
  const behind = (logged: string, upstream = plainUpstream) =>
    sourceBehind(standbyFacts("b:1-5,c:1-5"), source(logged), upstream, [uuid("c")]);
  assert.match(behind("b:1-4") ?? "", /b:5\b/);
  assert.equal(behind("b:1-5,c:1"), null);
  assert.equal(behind("b:1-4", clusterUpstream), null);
  const { own: _, ...ofOlderAgent } = plainUpstream;
  assert.equal(behind("b:1-4", ofOlderAgent), null);
});

Deno.test("a relay log is discarded only if the source can send the same transactions again", () => {
  const running = standbyFacts("a:1-4", { received: "a:1-5" });
  const stopped = standbyFacts("a:1-4", { received: "a:1-5", receiver: "stopped" });
  const applied = standbyFacts("a:1-5", { receiver: "stopped" });
  assert.equal(relayLogHandling(running, source("a:1-5"), plainUpstream), "resent");
  assert.equal(relayLogHandling(running, source("a:1-4"), plainUpstream), "saved");
  assert.equal(relayLogHandling(stopped, source("a:1-5"), plainUpstream), "onlyCopy");
  assert.equal(relayLogHandling(applied, source("a:1-5"), plainUpstream), "resent");
  assert.equal(relayLogHandling(stopped, source("a:1-4"), clusterUpstream), "resent");
});

Deno.test("a receiver that the source refused is restarted only if another one displaced it", () => {
  const retry = (receiverErrorNumber: number, receiverError: string) =>
    refuseRetry(standbyFacts("", { receiverErrorNumber, receiverError }));
  assert.throws(() => retry(13114, "bogus data\nin log event"), /bogus data in log event/);
  assert.doesNotThrow(() => retry(13114, "A replica with the same server_uuid/server_id"));
  assert.doesNotThrow(() => retry(2003, "Can't connect"));
});

Deno.test("the command for a new seed keeps the TLS options", () => {
  const transport = { mode: "VERIFY_CA", caFile: "/etc/east ca.pem" } as const;
  assert.match(
    reseed({ ...plainUpstream, transport }),
    /follow east:3306 --user standby --ssl-mode VERIFY_CA --ssl-ca '\/etc\/east ca.pem' --replace"$/,
  );
  assert.match(reseed(clusterUpstream), /standby --replace.*--token-file/);
});
