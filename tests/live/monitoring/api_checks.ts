/** Sends requests to a running agent, and checks each response against the agent's own OpenAPI document. */
import { type Schema, Validator } from "@cfworker/json-schema";
import assert from "node:assert/strict";
import { readBody } from "../../../agent/transport/http/body.ts";
import { createHttpTransport } from "../../../agent/transport/http/transport.ts";

interface Operation {
  readonly operationId: string;
  readonly responses: Record<string, { content: Record<string, { schema: Schema }> }>;
}

interface OpenApi {
  readonly paths: Record<string, Record<string, Operation>>;
  readonly components: unknown;
}

export interface Request {
  readonly token?: string;
  /** Makes the request a POST. */
  readonly body?: unknown;
}

export async function send(agent: string, path: string, { token, body }: Request = {}) {
  const transport = createHttpTransport();
  const signal = AbortSignal.timeout(60_000);
  try {
    const response = await transport.send(new URL(`http://${agent}${path}`), {
      method: body === undefined ? "GET" : "POST",
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      body: new TextEncoder().encode(body === undefined ? "" : JSON.stringify(body)),
      signal,
    });
    const read = await readBody(response, { bytesMax: 10_000_000, signal });
    assert.ok(read.kind === "read");
    return { status: response.status, text: new TextDecoder().decode(read.bytes) };
  } finally {
    transport.close();
  }
}

export class Contract {
  readonly #document: OpenApi;
  readonly #succeeded = new Set<string>();

  private constructor(document: OpenApi) {
    this.#document = document;
  }

  static async of(agent: string): Promise<Contract> {
    const { text } = await send(agent, "/api/v1/openapi.json");
    // Clients must accept new keys, but the agent must not send one that the document lacks.
    const close = (key: string, value: Schema | null) =>
      key !== "properties" && value?.properties && value.required?.length !== 1
        ? { additionalProperties: false, ...value }
        : value;
    return new Contract(JSON.parse(text, close));
  }

  /** `path` is below /api/v1. Returns the parsed body. */
  async expect(
    status: number,
    url: { readonly agent: string; readonly path: string },
    request: Request,
  ) {
    const { agent, path } = url;
    const response = await send(agent, `/api/v1${path}`, request);
    assert.equal(response.status, status, `${path}: ${response.text}`);
    const body = JSON.parse(response.text);
    this.check(path, status, body);
    return body;
  }

  check(path: string, status: number, body: unknown): void {
    const { paths, components } = this.#document;
    const [, methods = {}] =
      Object.entries(paths).find(([pattern]) =>
        new RegExp(`^${pattern.replace(/\{\w+\}/g, "[^/?]+")}(\\?|$)`).test(`/api/v1${path}`)
      ) ?? [];
    const [operation] = Object.values(methods);
    const [media] = Object.values(operation?.responses[status]?.content ?? {});
    assert.ok(operation && media, `status ${status} of ${path} is not documented`);
    const { errors } = new Validator({ ...media.schema, components }, "2020-12").validate(body);
    assert.deepEqual(errors, [], path);
    if (status === 200) this.#succeeded.add(operation.operationId);
  }

  /** The documented operations that have not returned 200 yet. */
  get untested(): readonly string[] {
    return Object.values(this.#document.paths).flatMap(Object.values)
      .map(({ operationId }) => operationId).filter((id) => !this.#succeeded.has(id));
  }
}
