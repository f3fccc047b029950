/** GET /events: the cluster document as server-sent events. */
import type { Feed, Snapshot } from "./feed.ts";
import { withoutRowValues } from "../../../diagnosis/cluster/redaction.ts";

export interface Subscriber {
  readonly signal: AbortSignal;
  /** Resolves to false once the client's token is revoked or expired, or its session has ended. */
  readonly isAuthorized: () => Promise<boolean>;
  readonly seesRowValues: boolean;
}

/** All viewers share one text for each snapshot. */
const viewerTexts = new WeakMap<Snapshot, string>();

function viewerText(snapshot: Snapshot): string {
  const text = viewerTexts.get(snapshot) ?? JSON.stringify(withoutRowValues(snapshot.document));
  viewerTexts.set(snapshot, text);
  return text;
}

/** A slow client skips documents; none are queued for it. */
export async function* streamEvents(
  feed: Pick<Feed, "subscribe">,
  { signal, isAuthorized, seesRowValues }: Subscriber,
): AsyncGenerator<string> {
  const state = { next: null as Snapshot | null, wake() {} };
  const unsubscribe = feed.subscribe((snapshot) => {
    state.next = snapshot;
    state.wake();
  });
  // A generator that waits for a stalled client does not reach its `finally`.
  const end = () => {
    unsubscribe();
    state.wake();
  };
  signal.addEventListener("abort", end, { once: true });
  try {
    while (!signal.aborted) {
      if (state.next === null) await new Promise<void>((resolve) => state.wake = resolve);
      const snapshot = state.next;
      state.next = null;
      if (snapshot === null) continue;
      if (!await isAuthorized()) {
        yield `event: error\ndata: {"because":"The token is no longer valid"}\n\n`;
        return;
      }
      yield `event: cluster\ndata: ${seesRowValues ? snapshot.text : viewerText(snapshot)}\n\n`;
    }
  } finally {
    signal.removeEventListener("abort", end);
    unsubscribe();
  }
}
