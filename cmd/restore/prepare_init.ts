/** After a restore on a new host, gives `xenon init` a MySQL login, the repository and the lost cluster's settings. */
import { acceptedSettings } from "../../agent/operations/backup/recorded_settings.ts";
import { inheritedFiles } from "../../agent/operations/join/grant.ts";
import { executedOn } from "../../backup/restore/replay.ts";
import type { HostData } from "../../backup/restore/run_restore.ts";
import { readCatalog } from "../../backup/repository/catalog_reader.ts";
import { leaseOf } from "../../backup/repository/ownership.ts";
import type { Repository } from "../../backup/repository/repository.ts";
import { newPassword } from "../../mysql/accounts/new_password.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { quoteAccount } from "../../mysql/sql/quote.ts";
import { placeBeside } from "../init/private_files.ts";
import { digestOfCopy, readRestored, type Restored, restoredPath } from "../init/restored.ts";
import { newConfigPath } from "../lookup.ts";
import type { CommandContext } from "../ports.ts";
import type { RestoreOptions } from "./options.ts";
import { createAdministrator } from "../../mysql/accounts/own_accounts.ts";
import { readUserText } from "../../lib/text_file.ts";

/** The restored accounts keep their passwords, which may have been lost with the hosts. */
const mysqlAdmin = "xenon_admin";

export async function prepareInit(
  context: CommandContext,
  options: RestoreOptions,
  { connection, history, repository, report }: HostData & {
    readonly repository: Repository;
    readonly report: (line: string) => void;
  },
): Promise<void> {
  const configPath = newConfigPath(context);
  const store = async (key: string, text: string) => {
    const file = await placeBeside(context, configPath, { name: inheritedFiles.get(key)!, text });
    await file.write();
    return file;
  };
  // An earlier restore may have made the copies.
  const earlier = await readRestored(context.env, configPath).catch(() => null);
  const copies = { ...earlier?.copies };
  const copy = async (key: string, source: string | undefined) => {
    if (!source) return [key, source] as const;
    const text = await readUserText(source);
    const { path, exists } = await store(key, text);
    if (!exists) copies[path] = digestOfCopy(text);
    return [key, path] as const;
  };
  const catalog = await readCatalog(repository);
  const { cluster = "" } = catalog.histories.find(({ number }) => number === history) ?? {};
  const recorded = leaseOf(catalog, cluster)?.settings;
  if (recorded === undefined) {
    report(
      "Warning: the repository has no record of the cluster's variables, backup schedule and retention. " +
        "Set repository.keep-days and keep-count before xenon join, or older backups expire by the defaults",
    );
  }
  const location = [
    ["repository.url", options.repository],
    ["repository.s3-endpoint", options.s3Endpoint],
    ["repository.s3-region", options.s3Region],
    ["repository.s3-virtual-hosted", options.s3VirtualHosted],
    ["repository.s3-credentials-command", options.s3CredentialsCommand],
    await copy("repository.key-file", options.keyFile),
    await copy("repository.s3-credentials-file", options.s3CredentialsFile),
    await copy("repository.s3-ca-file", options.s3CaFile),
  ].filter(([, value]) => value);
  const password = newPassword(crypto.getRandomValues(new Uint8Array(12)).toHex());
  const passwordFile = await store("mysql.passwd-file", `${password}\n`);
  const restored: Restored = {
    gtids: formatLine(await executedOn(connection)),
    login: { mysqlAdmin, mysqlPasswdFile: passwordFile.path },
    settings: { ...acceptedSettings(recorded ?? {}), ...Object.fromEntries(location) },
    originalAdmin: recorded?.["mysql.admin"]?.toString(),
    copies,
  };
  const account = quoteAccount(mysqlAdmin, "localhost");
  for (const { sql } of createAdministrator(mysqlAdmin, password)) {
    await connection.query(sql, { deadlineMs: 60_000 });
  }
  await context.services.writePrivate(restoredPath(configPath), JSON.stringify(restored), {
    replace: true,
  });
  report(
    `Created the account ${account} for the agents, and ${restoredPath(configPath)} for xenon init`,
  );
}
