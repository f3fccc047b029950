/** Follows the agent's event stream, and reports when the last cluster document is no longer current. */
import { useEffect, useState } from "preact/hooks";
import type { ClusterDocument } from "../agent/api/schemas.ts";
import { ResponseError, send } from "./api.ts";
import { rememberHostNames } from "./names.ts";

export interface Live {
  readonly cluster: ClusterDocument | null;
  /** By the browser's clock. */
  readonly receivedAt: number;
  /** "connecting" also covers a hidden tab.  */
  readonly state: "current" | "connecting" | "unreachable";
}

/** The agent sends a document at least once a second. */
const staleMs = 3_000;
const reconnectMs = 1_000;

export function useLive(session: string, onLoginExpired: () => void): Live {
  const [live, setLive] = useState<Live>({ cluster: null, receivedAt: 0, state: "connecting" });
  useEffect(() => {
    let connection = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const reconnectAfter = (ms: number) => {
      clearTimeout(timer);
      timer = setTimeout(() => {
        setLive((last) => ({ ...last, state: "unreachable" }));
        connect();
      }, ms);
    };
    const connect = async () => {
      connection.abort();
      const { signal } = connection = new AbortController();
      reconnectAfter(staleMs);
      try {
        for await (const cluster of documents(await send("/api/v1/events", { session, signal }))) {
          rememberHostNames(cluster);
          setLive({ cluster, receivedAt: Date.now(), state: "current" });
          reconnectAfter(staleMs);
        }
      } catch (error) {
        if (error instanceof ResponseError && error.status === 401) return onLoginExpired();
      }
      if (signal.aborted) return;
      setLive((last) => ({ ...last, state: "unreachable" }));
      reconnectAfter(reconnectMs);
    };
    const pause = () => {
      clearTimeout(timer);
      connection.abort();
    };
    // A browser allows six connections to a host, so hidden tabs must not keep theirs.
    const onVisibility = () => {
      if (!document.hidden) return void connect();
      pause();
      setLive((last) => ({ ...last, state: "connecting" }));
    };
    document.addEventListener("visibilitychange", onVisibility);
    connect();
    return () => {
      document.removeEventListener("visibilitychange", onVisibility);
      pause();
    };
  }, [session]);
  return live;
}

/** `EventSource` cannot send an Authorization header. */
async function* documents({ body }: Response): AsyncGenerator<ClusterDocument> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let buffer = "";
  for (let chunk = await reader?.read(); chunk?.done === false; chunk = await reader?.read()) {
    const events = (buffer + chunk.value).split("\n\n");
    buffer = events.pop() ?? "";
    for (const event of events) {
      const data = /^event: cluster\ndata: (.*)$/s.exec(event)?.[1];
      if (data !== undefined) yield JSON.parse(data);
    }
  }
}
