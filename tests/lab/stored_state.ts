/** Reads an agent's state as its next start would. */
import { read } from "../../agent/host/files.ts";
import { Store } from "../../agent/state/store.ts";

/** With the latest commit record and heard record, which state.json alone may lack. */
export async function storedDurable(stateDirectory: string) {
  const readOnly = { read, writeDurably: () => Promise.resolve() };
  const store = await Store.open(readOnly, `${stateDirectory}/state.json`, { member: "" });
  return store.current.durable;
}
