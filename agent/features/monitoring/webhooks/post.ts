/** Posts one event. Errors never include the URL, which may contain a password. */
import { messageOf } from "../../../../lib/text.ts";
import type { Post } from "./webhooks.ts";
import { readSecretFile } from "../../../credentials/secrets.ts";
import { openHttpsClient } from "../../../../lib/trust_store.ts";
import { signedHeaders } from "./signature.ts";

export interface WebhookPostOptions {
  /** Null disables signing. The file is read for each post, so it can be changed at any time. */
  readonly secretFile: () => string | null;
  /** CAs to trust besides the system's. Also read for each post. */
  readonly caFile?: () => string | null;
  readonly version: string;
  readonly deadlineMs?: number;
}

const deadlineMsDefault = 5_000;

/** The returned function never rejects. */
export function createWebhookPost(
  { secretFile, caFile = () => null, version, deadlineMs = deadlineMsDefault }: WebhookPostOptions,
): Post {
  return async (url, event, signal) => {
    try {
      const path = secretFile();
      const secret = path === null ? null : await readSecretFile(path, "webhooks.secret-file");
      const body = JSON.stringify(event);
      const timestamp = Math.floor(Date.now() / 1000);
      const headers = {
        "content-type": "application/json",
        "user-agent": `xenon/${version}`,
        ...signedHeaders(secret, { id: event.id, timestamp, body }),
      };
      const limited = AbortSignal.any([signal, AbortSignal.timeout(deadlineMs)]);
      return await send(url, { body, headers, signal: limited, caFile: caFile() });
    } catch (error) {
      return describeFailure(error, deadlineMs);
    }
  };
}

interface Sending {
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  readonly caFile: string | null;
}

async function send(
  text: string,
  { body, headers, signal, caFile }: Sending,
): Promise<string | null> {
  const url = new URL(text);
  const { username, password } = url;
  const login: Record<string, string> = username === "" && password === ""
    ? {}
    : { authorization: `Basic ${basic(username, password)}` };
  url.username = "";
  url.password = "";
  using client = url.protocol === "https:"
    ? await openHttpsClient(caFile, "webhooks.ca-file")
    : null;
  const response = await fetch(url, {
    method: "POST",
    body,
    headers: { ...headers, ...login },
    // Following a redirect would send the signature and the login to an unconfigured host.
    redirect: "manual",
    signal,
    ...(client === null ? {} : { client }),
  });
  await response.body?.cancel();
  if (response.ok) return null;
  const redirected = response.status >= 300 && response.status < 400;
  return `it answers ${response.status}${redirected ? ", a redirect: name the final URL" : ""}`;
}

/**
 * Percent-decodes the URL's user and password to bytes. A "%" without two hex digits is literal.
 */
function basic(...login: readonly string[]): string {
  const bytes = login.map((text) =>
    text.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)))
  );
  return btoa(bytes.join(":"));
}

function describeFailure(error: unknown, deadlineMs: number): string {
  if (error instanceof DOMException && error.name === "TimeoutError") {
    return `no answer within ${deadlineMs} ms`;
  }
  const { cause } = error as { readonly cause?: unknown };
  if (!(cause instanceof Error)) return messageOf(error);
  // "error sending request for url (URL): client error (Connect): why"
  const reason = /client error \([A-Za-z]+\): (.*)$/s.exec(cause.message)?.[1];
  return reason?.replace("UnknownIssuer", "unknown CA: set webhooks.ca-file") ??
    "it cannot be reached";
}
