/** The keys of `[publish]`. */
import { hook, ms } from "./config_key.ts";

export const publish = {
  command: hook("command").reload().doc(
    "Points DNS or a cloud address here.",
    "The leader repeats it until it succeeds. It must be idempotent. See docs/cloud.md.",
  ),
  // Changing a route in Azure can take two minutes.
  timeoutMs: ms("timeout", 180_000, [100]).reload().shared().doc("Timeout of one attempt."),
  intervalMs: ms("interval", 60_000, [0]).reload().shared()
    .doc("Repeat interval after a success.", "0 does not repeat the command."),
};
