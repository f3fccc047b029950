/** What to do with a restored data directory: recover the cluster, or make a staging copy. */

/** The scheduler is stopped first, because events run as soon as the server is writable. */
const allowWrites = [
  "SET GLOBAL event_scheduler = OFF, read_only = OFF;",
  "/*!80011 SET PERSIST event_scheduler = OFF, super_read_only = OFF */;",
];

const withInit = {
  recovery: [
    "On this host, start MySQL, and run: xenon init --invite OTHER_HOSTS",
    "On each other host, run: xenon join",
  ],
  staging: [
    "Add --staging to xenon init. It leaves out the repository, and disables scheduled events.",
  ],
};

const withOwnConfig = {
  recovery: [
    "On this host, start MySQL and the agent, and run: xenon cluster add THIS_HOST --alone",
    "On each other host, run: xenon mysql rebuildme --from THIS_HOST",
    "On this host, run: xenon cluster add OTHER_HOSTS",
  ],
  staging: [
    "First make sure that no xenon.toml has the original's repository, secret, virtual IP, webhooks",
    'or commands, and set mysql.master-sysvars = "event_scheduler=OFF". Then follow the same steps.',
  ],
};

/** `isHandedOver`: the restore has left a login and settings for `xenon init`. */
export function datadirLines(directory: string, isHandedOver: boolean): string[] {
  const { recovery, staging } = isHandedOver ? withInit : withOwnConfig;
  return [
    `The restored data is in ${directory}, with the accounts and passwords of the old cluster.`,
    "MySQL starts read-only on it (5.7: only with super_read_only in the option file), and does not replicate.",
    "To replace a lost cluster, and continue its backups:",
    ...recovery.map((step, index) => `  ${index + 1}. ${step}`),
    "To make a staging cluster beside the original:",
    ...staging.map((line) => `  ${line}`),
    "To write to a single staging server without xenon, start MySQL, and run:",
    ...allowWrites.map((line) => `  ${line}`),
  ];
}
