/**
 * Re-exports mysql2. A lazily loaded bundle chunk keeps named exports only for an ES module like
 * this one.
 */
import { setMaxParserCache } from "mysql2";

export { createConnection } from "mysql2";

// The driver caches one parser per result shape. The default of 15,000 costs 0.5 MB.
setMaxParserCache(256);
