/** The account commands of `xenon mysql`. The local agent forwards them to the primary. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import { messageOf } from "../../lib/text.ts";
import {
  type AccountRequest,
  applicationPrivileges,
  type Grants,
  parsePrivileges,
  type Scope,
} from "../../mysql/accounts/users.ts";
import { withOutput } from "../arguments.ts";
import { openCluster } from "../calls/connect.ts";
import { callLocal, requestChange } from "../calls/request.ts";
import { command, type Declaration } from "../command.ts";
import type { Outcome } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext, SecretSource } from "../ports.ts";

const everywhere = { database: "*", table: "*" } as const;
const normal: Grants = { kind: "some", privileges: applicationPrivileges, ...everywhere };
const everything: Grants = { kind: "everything" };

const next =
  "list the accounts with xenon mysql getuser, or check the primary with xenon cluster status";

export const userCommands = [
  createCommand(
    "createuser",
    "Create an account with application privileges on all databases except MySQL's own",
    normal,
  ),
  createCommand("createsuperuser", "Create an account with all privileges", everything),
  command({
    name: "createuserwithgrants",
    description: "Create an account with specific privileges",
    examples: [
      'xenon mysql createuserwithgrants --user app --database shop --privs "SELECT,INSERT"',
    ],
    options: (line) =>
      line.requiredOption("--user <name>", "User name")
        .option("--passwd <password>", 'Password; "-" reads standard input')
        .addOption(passwordFileOption())
        .option(
          "--database <name>",
          "Database name or pattern; MySQL's own databases must be named",
          "*",
        )
        .option("--table <name>", "Table name", "*")
        .option("--host <host>", "Host name or pattern", "%")
        .requiredOption(
          "--privs <list>",
          'Privileges such as "SELECT,INSERT", or "ALL" with --database',
        )
        .option("--ssl <YES|NO>", "Whether to require a client certificate (X509)", "NO"),
    async run(context, { user, passwd, passwordFile, database, table, host, privs, ssl }) {
      const scope = { database: database || "*", table: table || "*" };
      const grants: Grants = { kind: "some", privileges: privileges(privs, scope), ...scope };
      const requireX509 = yesOrNo(ssl);
      const password = await readPassword(context, sourceOf(passwd, passwordFile));
      return await changeUser(context, {
        kind: "create",
        user,
        host: host || "%",
        requireX509,
        grants,
        password,
      });
    },
  }),
  command({
    name: "changepassword",
    description: "Change an account's password",
    examples: ["xenon mysql changepassword app %"],
    options: (line) =>
      line.argument("<user>", "User name")
        .argument("<host>", 'Host name or pattern, such as "%"')
        .argument("[password]", 'New password; "-" reads standard input (default: prompt)')
        .addOption(passwordFileOption()),
    async run(context, { passwordFile }, [user, host, argument]) {
      const password = await readPassword(context, sourceOf(argument, passwordFile));
      return await changeUser(context, { kind: "password", user, host, password });
    },
  }),
  command({
    name: "dropuser",
    description: "Drop an account",
    examples: ["xenon mysql dropuser app %"],
    options: (line) =>
      line.argument("<user>", "User name")
        .argument("<host>", 'Host name or pattern, such as "%"'),
    run: (context, _options, [user, host]) => changeUser(context, { kind: "drop", user, host }),
  }),
  command({
    name: "getuser",
    description: "Print all accounts as JSON",
    examples: ["xenon mysql getuser", "xenon mysql getuser -o table"],
    options: withOutput,
    defaultFormat: "compatible",
    run: getUsers,
  }),
];

function createCommand(name: string, description: string, grants: Grants): Declaration {
  return command({
    name,
    description,
    examples: [
      `xenon mysql ${name} app % NO`,
      `xenon mysql ${name} app % NO --password-file /root/app.password`,
      `xenon mysql ${name} app 10.0.0.% - YES`,
    ],
    options: (line) =>
      line.argument("<user>", "User name")
        .argument("<host>", 'Host name or pattern, such as "%"')
        .argument("[password]", 'Password; "-" reads standard input (default: prompt)')
        .argument("[ssl]", "YES to require a client certificate (X509), otherwise NO")
        .addOption(passwordFileOption()),
    async run(context, { passwordFile }, [user, host, third, fourth]) {
      // The password is optional, so a third and last argument is YES or NO.
      const [argument, ssl] = fourth === undefined ? [undefined, third] : [third, fourth];
      const requireX509 = yesOrNo(ssl);
      const password = await readPassword(context, sourceOf(argument, passwordFile));
      return await changeUser(context, {
        kind: "create",
        user,
        host,
        requireX509,
        grants,
        password,
      });
    },
  });
}

function passwordFileOption() {
  return new Option("--password-file <path>", "Read the password from the first line of this file");
}

function privileges(text: string, scope: Scope): readonly string[] {
  try {
    return parsePrivileges(text, scope);
  } catch (error) {
    throw new InvalidArgumentError(messageOf(error));
  }
}

/** An invalid value is not echoed, because it may be a misplaced password. */
function yesOrNo(argument: string | undefined): boolean {
  if (/^yes$/i.test(argument ?? "")) return true;
  if (/^no$/i.test(argument ?? "")) return false;
  throw new InvalidArgumentError(
    "Expected YES or NO: whether to require a client certificate.",
  );
}

function sourceOf(argument: string | undefined, passwordFile: string | undefined): SecretSource {
  if (argument !== undefined && passwordFile !== undefined) {
    throw new InvalidArgumentError(
      "The password is given twice: as an argument and with --password-file.",
    );
  }
  if (passwordFile !== undefined) return { kind: "file", path: passwordFile };
  if (argument === undefined) return { kind: "prompt" };
  return argument === "-" ? { kind: "stdin" } : { kind: "given", text: argument };
}

/** The password is encrypted in transit and never printed. */
function changeUser(context: CommandContext, params: AccountRequest): Promise<Outcome> {
  return requestChange(context, { method: "user.change", params, next });
}

async function readPassword(context: CommandContext, source: SecretSource): Promise<string> {
  // A missing config or secret is reported before the operator types the password.
  await openCluster(context);
  return await context.env.readSecret(source, "--password-file");
}

/** `mysql getuser`: the primary's accounts, with radondb/xenon's keys. */
export async function getUsers(context: CommandContext): Promise<Output> {
  const { accounts } = await callLocal(context, {
    method: "user.list",
    params: {},
    action: "list the accounts",
    next: "check the primary with xenon cluster status",
  });

  const value = accounts.map(({ user, host, superior }) => ({
    User: user,
    Host: host,
    SuperPriv: superior ? "Y" : "N",
  }));
  const rows = value.map(({ User, Host, SuperPriv }) => [User, Host, SuperPriv]);
  return { table: { header: ["User", "Host", "SuperPriv"], rows }, value };
}
