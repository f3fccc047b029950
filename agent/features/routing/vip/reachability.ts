/** Whether clients of the virtual IP reach this node, or would if it were the primary. */
import { quoteShell } from "../../../../lib/text.ts";
import type { ServerView } from "../../../../raft/model/server_view.ts";
import type { Finding } from "../../../diagnosis/registry/finding.ts";
import type { Context } from "../../context.ts";
import { type BindingProbes, VipBinding } from "./binding.ts";
import { LinkLosses } from "./link_losses.ts";
import { sudoBatchCommand } from "./vip_commands.ts";
import { commands } from "../../../diagnosis/registry/commands.ts";

export type LinkState = "up" | "noCarrier" | "down" | "missing";

export interface VipProbes extends BindingProbes {
  readonly interface: string;
  link(): LinkState;
  /** Why this host could not add the address. Null for its holder, whose renewals show that. */
  readonly sudoFailure?: () => string | null;
  /** See `VipLease`. */
  readonly lease: { readonly renewalFailure: string | null; readonly renewalTimedOut: boolean };
}

export interface ReadAddressProbes extends VipProbes {
  /** Whether one of the host's own addresses is in the subnet of this one. */
  isInOwnSubnet(): boolean;
}

type Options = Pick<Context, "clock" | "query" | "reportFindings"> & {
  readonly protocol: Pick<Context["protocol"], "electionMs">;
};

export class VipReachability {
  readonly binding: VipBinding;
  readonly #options: Options;
  readonly #probes: VipProbes;
  readonly #losses: LinkLosses;
  #downSince: number | null = null;
  #reported = "";

  constructor(options: Options, probes: VipProbes) {
    this.#options = options;
    this.#probes = probes;
    this.#losses = new LinkLosses(options.protocol.electionMs);
    this.binding = new VipBinding(options, probes);
  }

  /** Called for every poll. */
  observe(view: ServerView): Pick<ServerView, "reachable" | "vipDownSince"> {
    const { renewalFailure, renewalTimedOut } = this.#probes.lease;
    const sudo = sudoFinding(this.#probes);
    const state = this.#probes.link();
    const isUnstable = this.#losses.observe(state === "up", this.#options.clock.now());
    const link = isUnstable && state !== "missing" ? "unstable" : state;
    void this.binding.observe(view);
    this.#report([
      linkFinding(link, this.#probes) ?? renewalFinding(renewalFailure) ?? sudo,
      this.binding.finding,
    ].filter((finding) => finding !== null));
    // The load that makes a renewal time out would move to the next primary.
    if (link !== "up" || sudo !== null || renewalFailure !== null && !renewalTimedOut) {
      this.#downSince ??= this.#options.clock.now();
      return { reachable: false, vipDownSince: this.#downSince };
    }
    this.#downSince = null;
    const { accepts } = this.binding;
    return accepts === undefined ? {} : { reachable: accepts };
  }

  #report(findings: readonly Finding[]): void {
    const text = findings.map(({ message }) => message).join();
    if (text !== this.#reported) this.#options.reportFindings("vip", findings);
    this.#reported = text;
  }
}

/** The host checks report a missing interface, with the names of the existing ones. */
function linkFinding(link: LinkState | "unstable", vip: VipProbes): Finding | null {
  if (link === "up" || link === "missing") return null;
  const name = "virtual_address";
  const states = {
    down: "is down",
    noCarrier: "has no carrier",
    unstable: "keeps losing its link",
  };
  const message = `the interface ${vip.interface} ${states[link]}, ` +
    `so clients of ${vip.address} cannot reach this host`;
  if (link !== "down") return { name, message, fix: "check its cable and switch port" };
  const command = { line: `ip link set dev ${quoteShell(vip.interface)} up` };
  return { name, message, fix: `run "${command.line}"`, command };
}

export function sudoFinding({ sudoFailure, address }: VipProbes): Finding | null {
  const failure = sudoFailure?.() ?? null;
  return failure === null ? null : {
    name: "virtual_address",
    message: `the agent could not add ${address} to this host (${failure})`,
    fix:
      `make "${sudoBatchCommand.join(" ")}" work for the agent's user, as "xenon config check" ` +
      "describes; the agent tries again within a minute",
  };
}

function renewalFinding(failure: string | null): Finding | null {
  const command = commands.switchoverAtOnce;
  return failure === null ? null : {
    name: "virtual_address",
    message: `clients cannot reach this primary. ${failure}`,
    fix: `correct the cause, or run "${command.line}"`,
    command,
    countsAt: Infinity,
  };
}
