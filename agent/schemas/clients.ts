/** The part of a node's status that says how clients reach it. */
import * as v from "valibot";

export const balancersMax = 256;

const balancerSchema = v.object({
  address: v.pipe(v.string(), v.maxLength(100)),
  /** The time between its health checks. */
  intervalMs: v.number(),
});

export type Balancer = Readonly<v.InferOutput<typeof balancerSchema>>;

export const clientsSchema = v.object({
  /** Whether clients of the virtual IP would reach it as the primary; absent if unknown. */
  reachable: v.exactOptional(v.boolean()),
  /** Whether bind_address includes the virtual IP; absent if unknown. */
  bound: v.exactOptional(v.boolean()),
  /** The load balancers on other hosts that check its agent. */
  balancers: v.pipe(v.array(balancerSchema), v.maxLength(balancersMax), v.readonly()),
});
