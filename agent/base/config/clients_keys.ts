/** The `[clients]` section of the configuration. */
import { ms, text } from "./config_key.ts";

export const clients = {
  // The target of a switchover waits about 5 s for the leader's answer.
  drainMs: ms("drain-timeout", 1000, [0, 2000]).reload().shared().doc(
    "Time for open transactions in a switchover.",
    "New connections wait meanwhile. With 0, they are refused and no transaction is awaited.",
  ),
  keepUsers: text("keep-users", "", 'a quoted list of user names, such as "exporter, pmm"').reload()
    .shared().map((list): readonly string[] => list.split(/[\s,]+/).filter(Boolean)).doc(
      "Users whose sessions survive a switchover.",
      "List monitoring accounts here. A failover closes their sessions too.",
    ),
};
