/** The routes of the HTTP API, through the library's client. */
import { createApiClient } from "../../agent/api/client.ts";
import { type RouteName, routes } from "../../agent/api/routes.ts";
import type { Group } from "./turn.ts";

export function rowOf(name: RouteName): string {
  return `${routes[name].method} ${routes[name].path}`;
}

const plainReads = ["whoami", "cluster", "why", "history", "samples", "backups", "audit"] as const;

export const api: Group = async ({ timer, primary, replica, name }) => {
  const token = await primary.xenonOk("token", "create", name, "--role", "operator");
  using client = createApiClient({ agent: `http://${primary.id}`, token });
  const time = <T>(route: RouteName, work: () => Promise<T>, note = "") =>
    timer.work(rowOf(route) + note, work);
  const node = replica.id;
  for (const route of plainReads) await time<unknown>(route, () => client[route]());
  await time("events", async () => {
    for await (const _first of client.events()) break;
  });
  await time("node", () => client.node({ node }));
  await time("rpc", () => client.rpc({ node, method: "node.status" }));
  await time("pause", () => client.pause());
  await time("resume", () => client.resume());
  await time("rebuild", () => client.rebuild({ node, dryRun: true }), " (dry run)");
  await replica.xenonOk("jobs", "follow");
  await time("switchover", () => client.switchover({ dryRun: true }), " (dry run)");
  const { job } = await time("backup", () => client.backup());
  await time("jobs", () => client.jobs());
  await time("job", () => client.job(job!));
  await time("cancelJob", () => client.cancelJob(job!));
  await time("switchover", () => client.switchover());
  await primary.xenonOk("token", "revoke", name);
};
