import { testZones } from "./zone_steps.ts";

await testZones("2+2+witness");
