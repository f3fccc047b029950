/** The methods, the job and the background task of `cluster follow` and `cluster promote`. */
import { randomBytes } from "node:crypto";
import * as v from "valibot";
import { alignedDelayMs, Periodic } from "../../../../lib/periodic.ts";
import { messageOf } from "../../../../lib/text.ts";
import { WorkQueue } from "../../../../mysql/operations/work_queue.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import { sourceParams } from "../../../schemas/sites.ts";
import { seal, SEAL_NONCE_BYTES, unseal } from "../../../transport/rpc/sealing.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { JobKind, Jobs } from "../../process/jobs/jobs.ts";
import { primaryState, type SiteContext } from "./context.ts";
import { FollowJob } from "./follow.ts";
import { demoteFormer, demoteSite, prepareDemotion } from "./demote.ts";
import { promoteSite } from "./promote.ts";
import { decodeSiteAccess } from "./site_peers.ts";
import { recordVerification, upstreamReference } from "./verify_upstream.ts";

/** The request has credentials, so the job journal gets it encrypted. */
const journaledSchema = v.object({ dryRun: v.boolean(), sealed: v.string() });
const formerEveryMs = 500;
const pruneEveryMs = 60_000;

export function openSites(context: SiteContext, jobs: () => Jobs, resources: AsyncDisposableStack) {
  const { clock, node, secrets } = context;
  const sealing = () => ({
    secret: secrets.rpcSecret,
    method: "the follow job",
  });
  const kind: JobKind = {
    accept: (request) => v.parse(journaledSchema, request),
    async run(task) {
      const text = unseal(v.parse(journaledSchema, task.request).sealed, sealing());
      if (text === null) {
        throw new Error("The cluster secret has changed since the job began: restore the old one");
      }
      return await new FollowJob(context, task, v.parse(sourceParams, JSON.parse(text))).run();
    },
  };
  const report = (findings: readonly Finding[]) => node()?.reportFindings("sites", findings);
  resources.use(
    new Periodic({
      clock,
      intervalMs: () => alignedDelayMs(clock, formerEveryMs),
      run: () => demoteFormer(context).then(() => report([])),
      onError(error) {
        const cause = messageOf(error);
        const message =
          `the old site may still accept writes, so keep clients away from it: ${cause}`;
        report([{ name: "old_site_writable", message }]);
      },
    }),
  ).start();
  const saved = async () => ({ saved: await node()?.site.standby.savedRelayLogs() ?? [] });
  const prune = async () => void await saved();
  resources.use(new Periodic({ clock, intervalMs: pruneEveryMs, run: prune, onError() {} }))
    .start();
  const promotions = new WorkQueue();
  const methods = serve({
    "site.follow": (request) =>
      refusing(async () => {
        // In stored access, an absent `cleartext` means true.
        const site = request.site &&
          JSON.stringify({ cleartext: false, ...decodeSiteAccess(context, request.site) });
        const sealed = seal(
          JSON.stringify({ ...request, site }),
          sealing(),
          randomBytes(SEAL_NONCE_BYTES),
        );
        return { number: await jobs().submit("follow", { dryRun: request.dryRun, sealed }) };
      }),
    "site.promote": (params, { signal }) =>
      refusing(() => promotions.run("promote", () => promoteSite(context, params, signal))),
    "site.forget": () =>
      refusing(async () => {
        await primaryState(context).standby.forgetFormer();
        return {};
      }),
    "site.saved": () => refusing(saved),
    "site.verified": (params) => refusing(() => recordVerification(context, params)),
    "site.prepare": (params) => refusing(() => prepareDemotion(context, params)),
    "site.demote": (params) => refusing(() => demoteSite(context, params)),
  });
  return { kind, methods, upstream: () => upstreamReference(context) };
}
