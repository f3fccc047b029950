/**
 * What operators do with simulated sites, as in agent/features/cluster/sites/promote.ts. Each exported
 * function starts its commands, and returns the liveness check of the run.
 */
import type { Demotion } from "../../raft/sites/site_promotion.ts";
import { reasonMessage } from "../../raft/model/reason_messages.ts";
import { isReadOnly } from "../../raft/model/state.ts";
import type { Position } from "../../raft/model/types.ts";
import { Violation } from "./checkers.ts";
import { onClientCommit, primariesOf } from "./read_only.ts";
import { type Primary, roundMs, type Sites, standbyOf, withoutMarkers } from "./sites.ts";
import { compactPositions as positions } from "./transactions.ts";
import type { ExtendedRun } from "./world.ts";

export interface SitesRun extends ExtendedRun {
  readonly sites: Sites;
}

const detachMs = 2000;
const retryMs = 300;
const writable = { readOnly: false, reason: "" };

/** Promotions overlap. After the faults they are repeated only while no site is writable. */
export function switchSites(run: SitesRun): () => void {
  const { sites, random, faultsEndMs, cluster: { clock } } = run;
  function operate(): void {
    const recovering = clock.now >= faultsEndMs;
    clock.after(recovering ? 500 : random.between(0, random.pick([100, 1500])), operate);
    const primaries = sites.names.flatMap((name) => primariesOf(sites.site(name)));
    if (recovering && primaries.some(({ disk }) => !isReadOnly(disk))) return;
    promote(run, random.pick(sites.names));
  }
  operate();
  return sites.demandLife;
}

/**
 * Site B is promoted by force during a partition. Once it has reported site A as read-only, operators
 * try to make the other sites writable without --force.
 */
export function forcePromotion(run: SitesRun): () => void {
  const { sites, core, random, cluster: { clock } } = run;
  const partitionAt = random.between(3000, 7000);
  clock.after(partitionAt, () => sites.partitioned = true);
  clock.after(partitionAt + random.between(0, 3000), () => sites.partitioned = false);
  let oldSiteStopped = false;
  let newSiteWrites = false;
  function operate(): void {
    clock.after(retryMs, operate);
    const own = sites.primary("B");
    if (own?.access?.upstream) {
      sites.drain(own);
      sites.setAccess(own, { ...writable, former: own.access.upstream });
    } else if (own?.access?.former) {
      const forget = () => sites.setAccess(own, writable);
      demote(run, { site: "A", cluster: "B", forced: true }, forget);
      if (run.flaws.oldSiteCalledOnce) forget();
    } else if (own) oldSiteStopped = true;
    const other = oldSiteStopped && sites.primary(random.pick(["A", "C"]));
    if (!other) return;
    if (core.readWriteRefusal(other.access, { force: false }) === null) {
      sites.setAccess(other, writable);
    } else promote(run, other.site);
  }
  clock.after(partitionAt + random.between(0, 1000), operate);
  for (const name of sites.names) {
    onClientCommit(sites.site(name), () => {
      if (!oldSiteStopped) return;
      if (name !== "B") {
        throw new Violation("oneWritableSite", `site ${name} commits beside site B`);
      }
      newSiteWrites = true;
    });
  }
  return () => {
    if (!newSiteWrites) throw new Violation("liveness", "site B has not taken over the writes");
  };
}

/** Switchovers within site B, which has no errant transactions. */
export function switchOverStandby({ sites, random, faultsEndMs }: SitesRun): () => void {
  const { clock, checkers, hosts, agents } = sites.site("B");
  for (let at = 3000; at < faultsEndMs; at += random.between(200, 1500)) {
    clock.after(at, () => hosts.operators.report("takeover", random.below(agents.length), 0));
  }
  const { onAnswered } = checkers;
  checkers.onAnswered = (index, request, refused) => {
    onAnswered(index, request, refused);
    if (refused?.name === "takeover_refused" && refused.reason === "successor_errant") {
      throw new Violation("liveness", `a switchover was refused: ${reasonMessage(refused)}`);
    }
  };
  return sites.demandLife;
}

function promote(run: SitesRun, name: string): void {
  const { sites, flaws, cluster: { clock } } = run;
  const own = sites.primary(name);
  const upstream = own?.access?.upstream?.cluster;
  if (!own || !upstream) return;
  function detach(own: Primary, until: Position, giveUpAt: number): void {
    if (flaws.promotesEarly || positions.contains(own.server.executed.text(), until)) {
      sites.setAccess(own, writable);
    } else if (clock.now < giveUpAt) clock.after(roundMs, () => detach(own, until, giveUpAt));
  }
  const request = { site: upstream, cluster: name, forced: false };
  demote(run, request, (until) => detach(own, until, clock.now + detachMs));
}

/** Calls `site.demote`. The reply is the final GTID set of `site`. */
function demote(
  { sites, core }: SitesRun,
  { site, ...demotion }: Demotion & { readonly site: string },
  onReply: (executed: Position) => void,
): void {
  sites.overLink(() => {
    const primary = sites.primary(site);
    if (primary === null) return;
    const action = core.demotionOf(primary.access?.upstream, demotion, primary.access?.replacedBy);
    if (action === "refuse") return;
    const access = action === "follow"
      ? standbyOf(demotion.cluster)
      : { readOnly: true, reason: "", replacedBy: demotion.cluster };
    sites.setAccess(primary, access, () => {
      const executed = withoutMarkers(primary.server.executed.text());
      sites.overLink(() => onReply(executed));
    });
  });
}
