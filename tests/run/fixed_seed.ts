/** Preloaded in the gate, so that its property tests try the same cases in every run. */
import fc from "fast-check";

fc.configureGlobal({ seed: 1 });
