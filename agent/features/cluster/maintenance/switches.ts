/** A node's persistent switches: the monitor, binary log purging and the semi-sync check. */
import { RpcError, type RpcMethods } from "../../../schemas/rpc.ts";
import { serve } from "../../../transport/rpc/serve.ts";
import type { Context } from "../../context.ts";
import type { NodeMemory } from "../../../state/store.ts";
import type { Params } from "../../../schemas/methods.ts";

type SwitchName = Params<"node.switch">["name"];

const keys = {
  monitor: "monitor",
  purgeBinlog: "purge",
  checkSemiSync: "semiSyncCheck",
} as const satisfies Readonly<Record<SwitchName, keyof NodeMemory>>;

const messages: Readonly<Record<SwitchName, { readonly on: string; readonly off: string }>> = {
  monitor: {
    on: "mysqld is restarted after a crash",
    off: "mysqld is not restarted after a crash",
  },
  purgeBinlog: {
    on: "binary logs that no member needs any more are removed on this node",
    off: "no binary logs are removed on this node: watch its disk",
  },
  checkSemiSync: {
    on: "semi-sync is verified and repaired while this node is the primary",
    off:
      "semi-sync is NOT verified or repaired while this node is the primary: disabling it by hand " +
      "makes writes unsafe; a promotion still requires it",
  },
};

export function switchMethods(
  { config, store, log, jobs }: Pick<Context, "config" | "jobs" | "log" | "store">,
): RpcMethods {
  return serve({
    "node.switch": async ({ name, on }) => {
      if (config.raft.witness) throw new RpcError("refused", "a witness has no MySQL server");
      const reason = name === "monitor" ? jobs().lockReason : null;
      if (reason !== null) throw new RpcError("refused", reason);
      await store.remember({ [keys[name]]: on });
      const message = messages[name][on ? "on" : "off"];
      log.write(on ? "info" : "warning", `Operator change: ${message}`, {});
      const stopped = name === "monitor" && on && store.current.memory.stopped
        ? ['an operator stopped it, so it stays down until "xenon mysql start"']
        : [];
      return { messages: [`From now on ${message}`, ...stopped] };
    },
  });
}
