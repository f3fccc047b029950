import { testZones } from "./zone_steps.ts";

await testZones("1+1+witness");
