/** A whole cluster of real servers and agents on this machine, for the tests of what they do together. */
import assert from "node:assert/strict";
import { Lab, type LabOptions } from "../../cmd/lab/lab.ts";
import { cacheFolder, findMysqld, program } from "./lab.ts";

/** Opens it and waits until it is whole; on the way to that nothing stays behind. */
export async function openAgents(
  patienceMs: number,
  options: Partial<Pick<LabOptions, "mysqld" | "timing" | "voters" | "edit" | "serverLines">> = {},
): Promise<Lab> {
  const { mysqld = await findMysqld(), ...rest } = options;
  const say = () => {};
  const lab = new Lab({ mysqld, cacheFolder, program, timing: "default", say, ...rest });
  try {
    await lab.open();
    assert.ok(await lab.waitWhole(patienceMs), await sentencesOf(lab));
    return lab;
  } catch (error) {
    await lab.close();
    throw error;
  }
}

/** What every node says, a line each. */
export async function sentencesOf(lab: Lab): Promise<string> {
  const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
  return lab.nodes.map(({ id }, index) => {
    const status = statuses[index];
    return `${id}: ${status?.role} ${status?.sentence ?? "no answer"}`;
  }).join("\n");
}
