/** Requests to the agent that served the page. */
import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { Whoami } from "../agent/api/schemas.ts";

export interface Login extends Pick<Whoami, "name" | "role"> {
  readonly session: string;
}

export const LoginContext = createContext<Login>({ session: "", name: "", role: "viewer" });

/** The agent answered with an error status. */
export class ResponseError extends Error {
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

interface RequestOptions {
  readonly session?: string;
  /** Makes the request a POST. */
  readonly body?: unknown;
  readonly signal?: AbortSignal;
}

const requestMs = 60_000;

export async function send(path: string, options: RequestOptions): Promise<Response> {
  const { session, body, signal = AbortSignal.timeout(requestMs) } = options;
  const headers = new Headers(session === undefined ? {} : { authorization: `Bearer ${session}` });
  if (body !== undefined) headers.set("content-type", "application/json");
  const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(path, { headers, signal, ...post });
  if (response.ok) return response;
  const { because = `HTTP status ${response.status}`, next, details = [] } = await response.json()
    .catch(() => ({}));
  const message = [next === undefined ? because : `${because}: ${next}`, ...details].join("\n");
  throw new ResponseError(response.status, message);
}

export async function request<Result>(path: string, options: RequestOptions): Promise<Result> {
  return await (await send(path, options)).json();
}

export function errorText(error: unknown): string {
  return error instanceof ResponseError ? error.message : "The agent did not respond.";
}

export interface Resource<Result> {
  readonly data?: Result;
  readonly error?: string;
}

/** Reads an API path, again after every `everyMs`, and at once when `version` changes. */
export function useResource<Result>(
  path: string,
  everyMs: number,
  version: unknown = null,
): Resource<Result> {
  const { session } = useContext(LoginContext);
  const [state, setState] = useState<Resource<Result> & { path?: string }>({});
  useEffect(() => {
    const stop = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async () => {
      const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(requestMs / 4)]);
      const next = await request<Result>(`/api/v1${path}`, { session, signal })
        .then((data) => ({ data }), (error) => ({ error: errorText(error) }));
      if (stop.signal.aborted) return;
      setState((last) => ({ ...(last.path === path && { data: last.data! }), ...next, path }));
      timer = setTimeout(read, everyMs);
    };
    read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, everyMs, version, session]);
  return state.path === path ? state : {};
}
