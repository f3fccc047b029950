import { testFaults } from "./proof_steps.ts";

await testFaults("faults of hosts and networks, and planned changes", "other");
