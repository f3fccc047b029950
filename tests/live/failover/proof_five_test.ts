import { testFaults } from "./proof_steps.ts";

await testFaults("faults in a cluster of five", "five");
