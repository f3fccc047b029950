/** The open pages of one agent, for whoever waits for it from outside. */
import { decodeNodeStatus, type NodeStatus } from "../agent/status/wire_status.ts";
import { getPage, type Page } from "./get_page.ts";

const answerMs = 500;

export abstract class AgentClient {
  /** `host:port` of the agent. */
  readonly id: string;

  constructor(id: string) {
    this.id = id;
  }

  /** What the agent says; null where it does not answer. */
  async status(): Promise<NodeStatus | null> {
    const said = await this.#page("status");
    if (said === null) return null;
    const decoded = decodeNodeStatus(said.value);
    return decoded.kind === "decoded" ? decoded.status : null;
  }

  /** True when this node leads and its server is open for writes. */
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
      // Nobody there, frozen, or out of reach: no answer is the answer.
      return null;
    }
  }
}
