/** Finds out without a login whether a server has finished its start. */
import { within } from "../../lib/real_clock.ts";

const greetingMs = 5_000;

/**
 * A server greets clients only after its init file. If that file ends with SHUTDOWN, a greeting means
 * that the server will never exit, because MySQL abandons the file at the first statement that fails.
 */
export async function greetsClients(socketPath: string): Promise<boolean> {
  try {
    using connection = await Deno.connect({ transport: "unix", path: socketPath });
    const greeting = connection.read(new Uint8Array(1));
    return await within(greetingMs, greeting, () => new Error("no greeting")) !== null;
  } catch {
    // It is still starting, or already stopping.
    return false;
  }
}
