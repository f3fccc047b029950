/** Whether clients of the read address would reach MySQL on this host. */
import type { ServerView } from "../../../../raft/model/server_view.ts";
import type { Context } from "../../context.ts";
import { VipBinding } from "../vip/binding.ts";
import { type ReadAddressProbes, sudoFinding } from "../vip/reachability.ts";

export interface Obstacle {
  readonly message: string;
  /** Absent if nothing needs a repair, or if another warning covers it. */
  readonly fix?: string;
}

type Options = Pick<Context, "clock" | "query" | "protocol">;

const networkMs = 5_000;

export class ReadAddressReach {
  readonly #options: Options;
  readonly #probes: ReadAddressProbes;
  readonly #binding: VipBinding;
  #linkUpAt = -Infinity;
  #network = { isLocal: false, at: -Infinity };

  constructor(options: Options, probes: ReadAddressProbes) {
    this.#options = options;
    this.#probes = probes;
    this.#binding = new VipBinding(options, probes);
  }

  /** Called for every poll. A member that cannot be promoted is often at another site. */
  observe(view: ServerView, { mayBeRemote }: { readonly mayBeRemote: boolean }): Obstacle | null {
    const { address, interface: name, link, isInOwnSubnet } = this.#probes;
    const now = this.#options.clock.now();
    void this.#binding.observe(view);
    if (link() === "up") this.#linkUpAt = now;
    if (now - this.#linkUpAt > this.#options.protocol.leaseMs) {
      return { message: `the interface ${name} has no link` };
    }
    const sudo = sudoFinding(this.#probes);
    if (sudo !== null) return { message: sudo.message };
    if (mayBeRemote && now - this.#network.at >= networkMs) {
      this.#network = { isLocal: isInOwnSubnet(), at: now };
    }
    if (mayBeRemote && !this.#network.isLocal) {
      return { message: `${address} is outside the subnets of this host` };
    }
    if (this.#binding.bound === undefined) return { message: "bind_address is not known yet" };
    return this.#binding.finding && {
      message: `bind_address excludes the read address ${address}`,
      fix: this.#binding.finding.fix ?? "",
    };
  }
}
