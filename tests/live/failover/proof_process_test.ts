import { testFaults } from "./proof_steps.ts";

await testFaults("faults of processes", "process");
