/** The actions that the dashboard offers, as requests to the API. */
import type { ClusterDocument } from "../agent/api/schemas.ts";
import type { Action } from "./actions.tsx";
import { withRebuildChoices } from "./format.ts";
import { memberName } from "./names.ts";

/** Members with a MySQL server, except `except`, as choices of a field. */
function servers({ members }: ClusterDocument, except: string | null) {
  return members.filter(({ id, status }) => id !== except && status?.role !== "WITNESS")
    .map(({ id }) => [id, memberName(id)] as const);
}

export function switchover(cluster: ClusterDocument, to?: string): Action {
  const choices = to === undefined
    ? [["", "The best candidate"] as const, ...servers(cluster, cluster.primary)]
    : [[to, memberName(to)] as const];
  return {
    title: to === undefined ? "Switch over" : "Promote",
    description: "Makes the primary read-only and promotes a replica. Writes pause briefly.",
    path: "/switchover",
    confirm: "Switch over",
    fields: [{ name: "to", label: "New primary", choices }, {
      name: "force",
      label: "If its accounts or definitions differ",
      choices: [["", "Refuse"], ["force", "Switch over anyway"]],
    }],
    reword: (message) => message.replaceAll('"xenon switchover --force"', '"Switch over anyway"'),
    body: ({ to, force }) => ({ ...to && { to }, ...force && { force: true } }),
  };
}

export const pause: Action = {
  title: "Pause failovers",
  description: "If the primary fails during the pause, no replica is promoted automatically.",
  path: "/pause",
  confirm: "Pause",
  fields: [
    {
      name: "seconds",
      label: "Duration",
      choices: [["900", "15 minutes"], ["3600", "1 hour"], ["14400", "4 hours"]],
    },
    { name: "reason", label: "Reason" },
  ],
  body: ({ seconds, reason }) => ({ seconds: Number(seconds), reason }),
};

export const resume: Action = {
  title: "Resume failovers",
  description: "Turns automatic failover on again.",
  path: "/resume",
  confirm: "Resume",
  fields: [],
  body: () => ({}),
};

export function rebuild(cluster: ClusterDocument, node: string): Action {
  return {
    title: "Rebuild",
    description: `Replaces all data on ${memberName(node)} with a copy from a donor.`,
    path: "/rebuild",
    confirm: `Rebuild ${memberName(node)}`,
    fields: [{
      name: "from",
      label: "Donor",
      choices: [["", "The best donor"], ...servers(cluster, node)],
    }, {
      name: "force",
      label: "If it has changes that the primary lacks, or the cluster needs it",
      choices: [["", "Refuse"], ["force", "Rebuild anyway"]],
    }],
    reword: withRebuildChoices,
    body: ({ from, force }) => ({ node, ...from && { from }, ...force && { force: true } }),
  };
}

export const backup: Action = {
  title: "Back up now",
  description: "Takes a backup from a replica and stores it in the repository.",
  path: "/backup",
  confirm: "Start the backup",
  fields: [],
  body: () => ({}),
};
