/** The driver, in a module of ours: a part of a bundle that is loaded by itself keeps only such a one's names. */
import { setMaxParserCache } from "mysql2";

export { createConnection } from "mysql2";

// One for each shape of an answer. Room for the usual 15,000 costs half a megabyte.
setMaxParserCache(256);
