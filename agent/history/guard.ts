/** The protocol tells its history after each event, and an error there would end the agent, a leader's too. */
import { messageOf } from "../../lib/message_of.ts";
import type { HistoryRecorder, Log } from "../ports.ts";

/** The same chronicle, which ends at its first error and throws none. */
export function guardHistory(chronicle: HistoryRecorder, log: Log): HistoryRecorder {
  let broken = false;
  const write = (what: () => void) => {
    if (broken) return;
    try {
      what();
    } catch (error) {
      broken = true;
      const because = messageOf(error);
      log.write("error", `No more history until this agent is started again: ${because}`, {});
    }
  };
  return {
    changed: (state, at) => write(() => chronicle.changed(state, at)),
    promotes: (sentence, at) => write(() => chronicle.promotes(sentence, at)),
    tookBack: (before, held) => write(() => chronicle.tookBack(before, held)),
  };
}
