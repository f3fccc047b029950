/** Client for an agent's unauthenticated HTTP endpoints. */
import { decodeNodeStatus, type NodeStatus } from "../agent/status/wire_status.ts";
import { getPage, type Page } from "./get_page.ts";

const answerMs = 500;

export abstract class AgentClient {
  /** `host:port` of the agent. */
  readonly id: string;

  constructor(id: string) {
    this.id = id;
  }

  /** The agent's status, or null if it does not respond. */
  async status(): Promise<NodeStatus | null> {
    const said = await this.#page("status");
    if (said === null) return null;
    const decoded = decodeNodeStatus(said.value);
    return decoded.kind === "decoded" ? decoded.status : null;
  }

  /** True if this node is the primary and writable. */
  async open(): Promise<boolean> {
    return (await this.#page("primary"))?.ok ?? false;
  }

  async healthy(): Promise<boolean> {
    return (await this.#page("health"))?.ok ?? false;
  }

  async #page(page: string): Promise<Page | null> {
    try {
      return await getPage(`http://${this.id}/${page}`, AbortSignal.timeout(answerMs));
    } catch {
      // The agent is down, frozen or unreachable.
      return null;
    }
  }
}
