/**
 * The account commands as an agent serves them: whoever is asked passes them on to the leader, where they
 * are carried out and replicated from. Passwords travel sealed and are never part of a sentence.
 */
import { shownAccount } from "../../mysql/accounts/users.ts";
import type { AccountRequest } from "../../mysql/accounts/users.ts";
import { noLeaderError } from "./no_leader.ts";
import type { Administration, Log, Peers } from "../ports.ts";
import { type RpcContext, RpcError, type RpcMethods } from "../rpc/wire_rpc.ts";
import { refusing, serve } from "../rpc/serve.ts";
import type { MethodCall, MethodName, Report, Result } from "../rpc/methods.ts";
import { callPeer } from "../rpc/call_peer.ts";

export interface UserCallsOptions {
  readonly self: string;
  readonly peers: Peers;
  readonly administration: Administration;
  readonly log: Log;
  /** Id of the present leader; empty when nobody is known to lead. */
  readonly leader: () => string;
  /** Does this node belong to a cluster? */
  readonly member: () => boolean;
  /** Is this node the leader and open for writes? */
  readonly open: () => boolean;
}

/** A change with its acknowledgements, and the way to the leader. */
const forwardMs = 28_000;

const done = { create: "is made", password: "has its new password", drop: "is dropped" } as const;

/** The account methods of one agent. */
export class UserCalls {
  readonly #options: UserCallsOptions;

  constructor(options: UserCallsOptions) {
    this.#options = options;
  }

  methods(): RpcMethods {
    return serve({
      "user.list": (params, context) =>
        this.#atLeader({ method: "user.list", params }, context, () => this.#list()),
      "user.change": (params, context) =>
        this.#atLeader({ method: "user.change", params }, context, () => this.#change(params)),
    });
  }

  /** Does it here where this node leads, else passes it on; another agent's call is not passed on again. */
  async #atLeader<M extends MethodName, Own>(
    call: MethodCall<M>,
    { from }: RpcContext,
    here: () => Promise<Own>,
  ): Promise<Own | Result<M>> {
    const { self, peers, leader, open } = this.#options;
    const id = leader();
    if (id === self) {
      if (open()) return await here();
      throw new RpcError("refused", `the leader ${self} is not open for writes yet, try again`);
    }
    if (id === "") throw new RpcError("refused", noLeaderError(this.#options.member()));
    if (from !== null) throw new RpcError("refused", `${self} does not lead any more, try again`);
    const answer = await callPeer(peers, id, { ...call, deadlineMs: forwardMs });
    if ("ok" in answer) return answer.ok;
    const { kind, because } = answer.failed;
    throw new RpcError("refused", kind === "rpc" ? because : `the leader ${id}: ${because}`);
  }

  async #list() {
    return { accounts: await refusing(() => this.#options.administration.accounts()) };
  }

  async #change(wish: AccountRequest): Promise<Report> {
    await refusing(() => this.#options.administration.changeAccount(wish));
    const sentence = `The account ${shownAccount(wish)} ${done[wish.kind]}`;
    this.#options.log.write("info", sentence, {});
    return { sentences: [`${sentence} on ${this.#options.self} and replicated from there`] };
  }
}
