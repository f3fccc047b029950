/** Creates the cluster secret at the first start of an agent whose configuration names none. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { readIfPossible, writeAtomically } from "../../lib/files.ts";
import type { Config } from "../config/config_shape.ts";
import { parseEndpoint } from "../config/endpoint.ts";
import { addressOf } from "../host/own_address.ts";
import { isOnThisHost } from "../host/socket_owner.ts";
import { readStateFile } from "./store.ts";

/** Returns a message for the log if it has created one. */
export async function createDefaultSecret({ rpc, raft }: Config): Promise<string | null> {
  const path = rpc.secretFile;
  if (!rpc.hasDefaultSecret || path === null || existsSync(path)) return null;
  const remote = await memberOnAnotherHost(raft.stateDirectory);
  if (remote !== null) {
    throw new Error(
      `The cluster secret ${path} is missing, and a new one would cut this node off: ` +
        `copy it from ${remote}`,
    );
  }
  await Deno.mkdir(dirname(path), { recursive: true });
  const secret = crypto.getRandomValues(new Uint8Array(32)).toHex();
  try {
    await writeAtomically(path, `${secret}\n`, { replace: false, mode: 0o600 });
  } catch (error) {
    // Another agent of this host has just created it.
    if (error instanceof Deno.errors.AlreadyExists) return null;
    throw error;
  }
  return `Created the cluster secret in ${path}. All members need the same one: copy this file ` +
    "to each other host, or that of an existing member over it, and restart the agent there";
}

async function memberOnAnotherHost(stateDirectory: string): Promise<string | null> {
  const state = readStateFile(readIfPossible(`${stateDirectory}/state.json`));
  const members = state.kind === "intact" ? state.stored.durable.membership?.members ?? [] : [];
  for (const { id } of members) {
    if (!isOnThisHost(await addressOf(parseEndpoint(id)?.host ?? "") ?? "")) return id;
  }
  return null;
}
