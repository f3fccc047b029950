/** Servers that already replicate from the first host, and the steps of their adoption on that primary. */
import { ADOPTED_TERM } from "../../raft/membership/adoption.ts";
import { quorum } from "../../raft/model/quorum.ts";
import { isManaged } from "../../raft/model/state.ts";
import type { Membership, NodeId } from "../../raft/model/types.ts";
import type { SimAgent } from "./agent.ts";
import type { FakeServer } from "./fake_mysql.ts";
import type { Flaws } from "./flaws.ts";
import type { Cluster, Hosts } from "./hosts.ts";
import { accountOf } from "./procedures.ts";
import { MARKER } from "./transactions.ts";

const checkMs = 100;

type Context = Cluster & { readonly hosts: Hosts; readonly flaws: Flaws };

export class Adoption {
  readonly #context: Context;
  readonly #agent: SimAgent;
  readonly #server: FakeServer;

  constructor(context: Context) {
    this.#context = context;
    this.#agent = context.agents[0] as SimAgent;
    this.#server = context.servers[0] as FakeServer;
    this.#keepRoles();
  }

  get primary(): NodeId {
    return this.#agent.config.id;
  }

  /** Commits the marker of the first term. Semi-sync may still time out, so the model leaves it off. */
  mark(): boolean {
    if (this.#isReady) this.#server.apply({ origin: MARKER, number: ADOPTED_TERM });
    return this.#isReady;
  }

  /** Turns semi-sync on, and continues if a commit proves that all earlier ones are replicated. */
  protect(membership: Membership, then: () => void): void {
    const { clock, hosts, flaws } = this.#context;
    const server = this.#server;
    hosts.hook("adoptStep", server.index);
    clock.after(checkMs, () => {
      if (!this.#isReady) return;
      const { process } = server;
      const { k } = quorum(membership);
      server.setSemiSync(k > 0, k);
      const end = flaws.adoptsUnprotected ? 0 : server.commitEmpty();
      clock.after(checkMs, () => {
        if (!this.#isReady || server.process !== process || server.committed < end) return;
        this.#agent.pollNow();
        then();
      });
    });
  }

  get #isReady(): boolean {
    const { state } = this.#agent;
    return state !== null && !isManaged(state.durable) && this.#server.writable &&
      !this.#server.hung;
  }

  /** Until its agent manages it, a server takes its role from its option files, also after a restart. */
  #keepRoles(): void {
    const { agents, servers, replication, clock } = this.#context;
    for (const { index, state, disk, config } of agents) {
      const server = servers[index] as FakeServer;
      if (isManaged(state?.durable ?? disk) || !server.alive || config.witness) continue;
      if (server === this.#server) {
        server.openForClients();
        server.openedFor = ADOPTED_TERM;
      } else if (!server.receiver.running) {
        replication.startApplier(server);
        server.changeSource(this.#server.index, accountOf({ id: config.id, since: 0 }));
        server.acknowledges = true;
        replication.startReceiver(server);
      }
    }
    clock.after(checkMs, () => this.#keepRoles());
  }
}
