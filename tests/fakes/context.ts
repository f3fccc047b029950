/** Pieces of the agent's context for unit tests. `changes` is called at each read, as after a reload. */
import { settings } from "../../agent/config/config_schema.ts";
import { type Config, shapeConfig } from "../../agent/config/config_shape.ts";
import type { JobView } from "../../agent/ports.ts";
import { freshMemory, type NodeMemory, type Store } from "../../agent/state/store.ts";
import type { State } from "../../raft/model/state.ts";
import { type Durable, freshDurable } from "../../raft/model/types.ts";

const defaults = shapeConfig(
  new Map(settings.map(({ path, fallback }) => [path, fallback])),
  new Set(),
);

type ConfigChanges = { readonly [S in keyof Config]?: Partial<Config[S]> };

/** The default configuration with changes. */
export function fakeConfig(changes: () => ConfigChanges = () => ({})): Config {
  return new Proxy(defaults, {
    get: (config, section: keyof Config) =>
      config[section] && { ...config[section], ...changes()[section] },
  });
}

/** A state file that can only be read. */
export function fakeStore(changes: () => Partial<NodeMemory> = () => ({})): Store {
  return {
    get current() {
      return { durable: freshDurable("member"), memory: { ...freshMemory, ...changes() } };
    },
  } as Store;
}

/** For a part that reads only the member list and the pause. */
export function memberState(membership: Partial<Durable["membership"]> = {}): State {
  return { paused: false, durable: { ...freshDurable("member"), membership } } as State;
}

export const noJobs: JobView = {
  backupState: "NONE",
  lastError: "",
  lastBackup: null,
  controlReason: null,
  lockReason: null,
};
