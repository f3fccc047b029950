/** State files for tests of the commands that read them. */
import { encodeStateFile, freshMemory, type NodeMemory } from "../../agent/state/store.ts";
import { freshDurable, type Member } from "../../raft/model/types.ts";

type PlainMember = Omit<Member, "id"> & { readonly id: string };

/** The file of the node with the identity `member`, in a cluster of these members. */
export function stateFileOf(
  members: readonly PlainMember[],
  { member = "self", ...memory }: { readonly member?: string } & Partial<NodeMemory> = {},
): string {
  const membership = { cluster: "one", epoch: 1, members: members as readonly Member[] };
  const durable = { ...freshDurable(member), membership };
  return encodeStateFile({ durable, memory: { ...freshMemory, ...memory } });
}
