/** What each group of commands receives. */
import type { Cluster, Roles } from "../../sandbox/cluster.ts";
import type { Timer } from "./timer.ts";

export interface Turn extends Roles {
  readonly cluster: Cluster;
  readonly timer: Timer;
  /** A new identifier, for the names of accounts, tokens and files. */
  readonly name: string;
}

/** It starts with a healthy cluster, and leaves one that becomes healthy by itself. */
export type Group = (turn: Turn) => Promise<void>;

/** A table of generated rows, for the commands that read or restore data. */
export const ordersTable = "shop.orders";
