/** Verifies a MySQL server's certificate between the TLS handshake and the login. */
import { checkServerIdentity, type TLSSocket } from "node:tls";
import type { Connection } from "mysql2";
import { peerProblem } from "../../lib/certificate_chain.ts";
import { readCaFile } from "../../lib/trust_store.ts";
import { type Transport, type TransportSettings, verifiesServer } from "./transport.ts";

/** The driver has no option for this. It sends the login when `done` is called without an error. */
interface DriverInternals {
  readonly stream: TLSSocket;
  startTLS(done: (error?: Error) => void): void;
}

export async function loadTransport({ mode, caFile }: TransportSettings): Promise<Transport> {
  if (caFile === null || !verifiesServer(mode)) return { mode, ca: null };
  return { mode, ca: (await readCaFile(caFile, "ssl-ca")).join("\n") };
}

/** Must be called before the driver reads the server's greeting. */
export function verifyBeforeLogin(
  connection: Connection,
  transport: Transport,
  host: string,
): void {
  if (!verifiesServer(transport.mode)) return;
  const driver = connection as unknown as DriverInternals;
  const startTls = driver.startTLS.bind(driver);
  driver.startTLS = (done) =>
    startTls(async (error) =>
      done(error ?? await certificateError(driver.stream, transport, host))
    );
}

async function certificateError(
  socket: TLSSocket,
  { mode, ca }: Transport,
  host: string,
): Promise<Error | undefined> {
  const peer = socket.getPeerCertificate(true);
  // MySQL's manual creates version 1 certificates, so many servers have one.
  const problem = await peerProblem(peer, { ca: ca ?? "", allowVersion1: true });
  if (problem !== null) return new Error(problem);
  // Unlike the runtime, MySQL also accepts an IP address as the common name.
  const byCommonName = !peer.subjectaltname && peer.subject?.CN === host;
  return mode === "VERIFY_CA" || byCommonName ? undefined : checkServerIdentity(host, peer);
}
