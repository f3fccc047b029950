/**
 * The login of this browser. The session is sent as a bearer credential and never as a cookie, so another
 * site cannot make the browser use it.
 */
import { request } from "./api.ts";

const storageKey = "xenon-session";
const handoffRequest = "xenon-session-request";
const handoffMs = 1_000;

function storedSession(): string | null {
  return localStorage.getItem(storageKey);
}

function storeSession(session: string): void {
  localStorage.setItem(storageKey, session);
}

/** Another tab may have stored a newer session. */
export function forgetSession(session: string): void {
  if (storedSession() === session) localStorage.removeItem(storageKey);
}

/** Ends the session on every member. This browser forgets it even if that fails. */
export async function endSession(session: string): Promise<void> {
  forgetSession(session);
  await request("/ui/logout", { session, body: {} });
}

/** Exchanges a login code or an access token for a session. The token itself is not stored. */
export async function logIn(credential: { code: string } | { token: string }): Promise<string> {
  const { session } = await request<{ session: string }>("/ui/session", { body: credential });
  storeSession(session);
  return session;
}

/** The session at page load: from a login link, from another member's tab, or from storage. */
export async function initialSession(): Promise<string | null> {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const code = fragment.get("login");
  const from = fragment.get("from");
  if (code === null && from === null) return storedSession();
  history.replaceState(null, "", "#/");
  if (code !== null) return await logIn({ code });
  // Another tab may replace only a session that is missing or has expired.
  return await validSession() ?? await receiveSession(from ?? "");
}

async function validSession(): Promise<string | null> {
  const session = storedSession();
  if (session === null) return null;
  return await request("/api/v1/whoami", { session }).then(() => session, () => null);
}

/** Opens the dashboard of another member, and gives the session to that tab only. */
export function openMember(origin: string): void {
  const tab = open(`${origin}/ui/#from=${encodeURIComponent(location.origin)}`);
  addEventListener("message", (event) => {
    if (event.source !== tab || event.origin !== origin || event.data !== handoffRequest) return;
    tab?.postMessage({ session: storedSession() }, origin);
  });
}

async function receiveSession(origin: string): Promise<string | null> {
  const source: Window | null = opener;
  if (source === null) return null;
  const session = await new Promise<unknown>((resolve) => {
    addEventListener("message", (event) => {
      if (event.source === source && event.origin === origin) resolve(event.data?.session);
    });
    source.postMessage(handoffRequest, "*");
    setTimeout(resolve, handoffMs);
  });
  if (typeof session !== "string") return null;
  storeSession(session);
  return session;
}
