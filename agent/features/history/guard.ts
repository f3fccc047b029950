/** Keeps an error in the history, which runs after every Raft event, from ending the agent. */
import { messageOf } from "../../../lib/text.ts";
import type { HistoryRecorder, Log } from "../../base/ports.ts";

/** Wraps a recorder so that it never throws, and stops at its first error. */
export function guardHistory(historyRecorder: HistoryRecorder, log: Log): HistoryRecorder {
  let broken = false;
  const write = (what: () => void) => {
    if (broken) return;
    try {
      what();
    } catch (error) {
      broken = true;
      const because = messageOf(error);
      log.write("error", `History recording is off until the agent restarts: ${because}`, {});
    }
  };
  return {
    changed: (state, at) => write(() => historyRecorder.changed(state, at)),
    promotionStep: (sentence, at) => write(() => historyRecorder.promotionStep(sentence, at)),
    rewound: (before, held) => write(() => historyRecorder.rewound(before, held)),
  };
}
