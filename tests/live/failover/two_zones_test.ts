import { testZones } from "./zone_steps.ts";

await testZones("2+2+witness", [
  "the primary's zone is cut off",
  "both zones reach only the witness, and then the one that continued is lost",
]);
