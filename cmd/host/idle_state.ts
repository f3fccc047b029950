/** Edits the state of a stopped agent, for `xenon cluster leave` and `readdress`. */
import { agentControl } from "../../agent/config/agent_control.ts";
import { applyAddresses } from "../../procedures/readdress.ts";
import { lockStateDirectory } from "../../agent/state/lock.ts";
import { read, writeDurably } from "../../agent/host/files.ts";
import { Store } from "../../agent/state/store.ts";
import { replaceInPlace } from "../../lib/files.ts";
import { messageOf } from "../../lib/text.ts";
import { CommandError } from "../exit.ts";
import type { FoundConfig, StoppedAgentState } from "../ports.ts";
import { readConfig } from "../lookup.ts";
import { adviseForHost } from "./environment.ts";

/** Locks the state directory until disposed of. Fails if the agent is running. */
export async function openStoppedState(found: FoundConfig): Promise<StoppedAgentState> {
  const config = readConfig(found);
  const { stateDirectory } = config.raft;
  const { problem } = found.paths ?? {};
  if (problem) throw new CommandError(problem, { next: `edit ${found.path}, then retry` });
  adviseForHost(found.path, config);
  const lock = await lockStateDirectory(stateDirectory).catch((cause: unknown) => {
    throw new CommandError(
      `Cannot change the agent's state while the agent runs: ${messageOf(cause)}`,
      {
        next:
          `stop the agent with ${agentControl().stop}, which makes its server read-only, then retry`,
        cause,
      },
    );
  });
  try {
    const path = `${stateDirectory}/state.json`;
    const files = { read, writeDurably };
    const store = await Store.open(files, path, { member: crypto.randomUUID() });
    const { membership } = store.current.durable;
    return {
      cluster: membership?.cluster ?? null,
      members: membership?.members.map(({ id }) => id) ?? [],
      async forget() {
        const kept = `${path}.left-${new Date().toISOString().replaceAll(/[:.]/g, "-")}`;
        await Deno.rename(path, kept);
        return kept;
      },
      async readdress(addresses, configText) {
        // The command can be repeated after an interruption between any two of these.
        if (configText !== found.text) await replaceInPlace(found.path, configText);
        const { durable, memory } = applyAddresses(store.current, addresses);
        const { uid, gid } = await Deno.stat(path);
        await store.remember(memory);
        await store.saveDurable(durable);
        // The agent may run as a different user.
        if (Deno.uid() === 0) await Deno.chown(path, uid, gid);
      },
      [Symbol.dispose]: () => lock[Symbol.dispose](),
    };
  } catch (error) {
    lock[Symbol.dispose]();
    throw error;
  }
}
