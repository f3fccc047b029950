/** What an agent answers to "node.tryWebhooks", and the decoder for it. */
import * as v from "valibot";

const text = v.pipe(v.string(), v.maxLength(10_000));
const schema = v.object({
  /** Each URL as far as it may be shown, and why nothing was delivered there. */
  tried: v.pipe(v.array(v.object({ url: text, because: v.nullable(text) })), v.readonly()),
});

export type WebhookTestResults = v.InferOutput<typeof schema>["tried"];

/** Null for what is no such answer. */
export function decodeWebhookTest(answer: unknown): WebhookTestResults | null {
  const result = v.safeParse(schema, answer);
  return result.success ? result.output.tried : null;
}
