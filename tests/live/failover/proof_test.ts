import { testFaults } from "./proof_steps.ts";

await testFaults("one fault of each kind", "gate");
