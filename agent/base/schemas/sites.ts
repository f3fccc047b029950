/** The schemas of `cluster follow` and `cluster promote`, and of the calls between two sites. */
import * as v from "valibot";
import { tokenPattern } from "./auth.ts";

/** The credentials for the agents of another cluster. `ca` is PEM text, or null without TLS. */
export const siteAccessSchema = v.object({
  token: v.pipe(v.string(), v.regex(tokenPattern)),
  ca: v.nullable(v.string()),
});

export type SiteAccess = Readonly<v.InferOutput<typeof siteAccessSchema>>;
