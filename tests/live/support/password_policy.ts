/** The component that rejects weak passwords. Builds without it accept every password. */
import type { Connection } from "../../../mysql/client/client.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";

const quick = { deadlineMs: 20_000 } as const;
const cannotLoad = 3529;

/** Loads the component; returns false if the server lacks it. */
export async function loadPasswordPolicy(connection: Connection): Promise<boolean> {
  try {
    await connection.query("INSTALL COMPONENT 'file://component_validate_password'", quick);
    return true;
  } catch (error) {
    if (error instanceof DatabaseError && error.errno === cannotLoad) return false;
    throw error;
  }
}
