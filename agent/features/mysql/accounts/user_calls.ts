/**
 * The agent's side of the account commands. Any node forwards them to the leader, whose server
 * executes and replicates them. Passwords are encrypted in transit and never appear in messages.
 */
import { type AccountRequest, shownAccount } from "../../../../mysql/accounts/users.ts";
import { noLeaderError, type RpcContext, RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { refusing, serve } from "../../../transport/rpc/serve.ts";
import type { MethodCall, MethodName, Report, Result } from "../../../schemas/methods.ts";
import { callPeer } from "../../../transport/rpc/calls.ts";
import type { Context } from "../../context.ts";

export interface UserCallsOptions extends Pick<Context, "log" | "peers" | "administration"> {
  readonly self: string;
  /** Id of the current leader; empty if there is none. */
  readonly leader: () => string;
  /** Whether this node is in a cluster. */
  readonly member: () => boolean;
  /** Whether this node is the writable primary. */
  readonly isWritable: () => boolean;
}

/** Covers forwarding to the leader, the change and its acknowledgements. */
const forwardMs = 28_000;

const done = {
  create: "was created",
  password: "has its new password",
  drop: "was dropped",
} as const;

export function userMethods(options: UserCallsOptions): RpcMethods {
  const { self, peers, log, administration, leader, member, isWritable } = options;

  /** Runs the call on the leader. A call from another agent is not forwarded again. */
  async function atLeader<M extends MethodName, Own>(
    call: MethodCall<M>,
    { from }: RpcContext,
    here: () => Promise<Own>,
  ): Promise<Own | Result<M>> {
    const id = leader();
    if (id === self) {
      if (isWritable()) return await here();
      throw new RpcError("refused", `the leader ${self} is not writable yet; try again`);
    }
    if (id === "") throw new RpcError("refused", noLeaderError(member()));
    if (from !== null) throw new RpcError("refused", `${self} is no longer the leader; try again`);
    const answer = await callPeer(peers, id, { ...call, deadlineMs: forwardMs });
    if ("ok" in answer) return answer.ok;
    const { kind, message } = answer.failed;
    throw new RpcError("refused", kind === "rpc" ? message : `the leader ${id}: ${message}`);
  }

  const list = async () => ({ accounts: await refusing(() => administration.accounts()) });

  async function change(request: AccountRequest): Promise<Report> {
    await refusing(() => administration.changeAccount(request));
    const message = `The account ${shownAccount(request)} ${done[request.kind]}`;
    log.write("info", message, {});
    return { messages: [`${message} on ${self} and replicated from there`] };
  }

  return serve({
    "user.list": (params, context) => atLeader({ method: "user.list", params }, context, list),
    "user.change": (params, context) =>
      atLeader({ method: "user.change", params }, context, () => change(params)),
  });
}
