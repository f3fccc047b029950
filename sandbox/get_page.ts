/** Reads an agent's HTTP endpoint directly. `fetch` would go through the proxy in `http_proxy`. */
import { createHttpTransport, type HttpTransport } from "../agent/transport/http/transport.ts";
import { readBody } from "../agent/transport/http/body.ts";
import { RPC_ANSWER_BYTES_MAX } from "../agent/schemas/rpc.ts";

export interface Page {
  readonly ok: boolean;
  readonly value: unknown;
}

/** Rejects if the agent does not answer with JSON. */
export async function getPage(url: string, signal: AbortSignal): Promise<Page> {
  const transport = createHttpTransport();
  try {
    return await getPageOver(transport, url, signal);
  } finally {
    transport.close();
  }
}

/** Like `getPage`, but keeps the connection for the next request. */
export async function getPageOver(
  transport: HttpTransport,
  url: string,
  signal: AbortSignal,
): Promise<Page> {
  const init = { method: "GET", headers: {}, body: new Uint8Array(), signal };
  const answer = await transport.send(new URL(url), init);
  const body = await readBody(answer, { bytesMax: RPC_ANSWER_BYTES_MAX, signal });
  if (body.kind !== "read") throw new Error(`Cannot read the answer of ${url}`);
  return { ok: answer.status === 200, value: JSON.parse(new TextDecoder().decode(body.bytes)) };
}
