/** Whether one of two servers may continue alone, which the operator decides when their witness joins. */
import { continueAloneCommand } from "../../backup/rebuild/cluster_problems.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { valuesIn } from "../calls.ts";
import { checkConfiguration } from "../configure.ts";
import type { Joining } from "./ports.ts";

interface Layout {
  /** The hosts that get the setting. Later ones inherit it from any of them. */
  readonly ids: readonly string[];
  /** Whether the voters are two servers and a witness. */
  readonly isPair: boolean;
}

const name = "min-acknowledgements";

/** Returns whether the setting has changed. */
export async function chooseMinimum(joining: Joining, { ids, isPair }: Layout): Promise<boolean> {
  const { request, progress, settings, steps, notify } = joining;
  const isNewPair = isPair && !settings.config.raft.superIdle &&
    progress.state.contacts !== undefined;
  let minimum = request.minAcknowledgements;
  if (minimum === undefined) {
    if (!isNewPair) return false;
    const waiting = await hostsWithout(joining, ids, 0);
    if (waiting.length === 0) return false;
    notify({ kind: "minimum_explained" });
    if (!settings.config.raft.witness || !await steps.askToContinueAlone()) {
      notify({ kind: "minimum_kept", command: continueAloneCommand });
      return false;
    }
    minimum = 0;
  }
  return await setMinimum(joining, ids, minimum);
}

async function setMinimum(joining: Joining, all: readonly string[], minimum: number) {
  const { cluster, limits, notify } = joining;
  const ids = await hostsWithout(joining, all, minimum);
  if (ids.length === 0) return false;
  const retry = `xenon join --${name} ${minimum}`;
  const write = await checkConfiguration(
    { cluster, deadlineMs: limits.callMs, confirm: () => Promise.resolve() },
    { ids, retry, settings: { [`raft.${name}`]: minimum }, files: {} },
  );
  await write();
  const left = await hostsWithout(joining, ids, minimum);
  if (left.length > 0) {
    throw new Refusal(`${name} = ${minimum} is not in effect on ${left.join(", ")}`, {
      next: `run xenon config reload there, and repeat ${retry}`,
    });
  }
  notify({ kind: "minimum_set", minimum, nodes: ids });
  return true;
}

/** The hosts whose running agent has another value, or does not respond. */
async function hostsWithout({ cluster, limits }: Joining, ids: readonly string[], minimum: number) {
  const call = { method: "node.settings", params: {}, deadlineMs: limits.probeMs } as const;
  const matching = valuesIn(await callEach(cluster, ids, call)).filter(({ settings }) =>
    settings.find(({ key }) => key === name)?.value === minimum
  );
  return ids.filter((id) => !matching.some((host) => host.id === id));
}
