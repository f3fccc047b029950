import { testZones } from "./zone_steps.ts";

await testZones("1+1+witness", [
  "the other zone loses power",
  "the primary's zone is cut off",
  "both zones lose power in turn, and the outdated one returns first",
]);
