/** Definitions of the account commands of `xenon mysql`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import type { CommonOptions, FactsForm } from "../options.ts";
import {
  type AccountRequest,
  type Grants,
  normalPrivileges,
  parsePrivileges,
} from "../../mysql/accounts/users.ts";
import { messageOf } from "../../lib/text.ts";
import type { SecretSource } from "../ports.ts";
import { commonOf, examples, type Found, outputOption, type Tree } from "../arguments.ts";

type Create = Omit<AccountRequest & { readonly kind: "create" }, "password">;
type Password = Omit<AccountRequest & { readonly kind: "password" }, "password">;

/** An account change. The password is read only when the command runs. */
export type UserChange =
  | { readonly account: Create | Password; readonly password: SecretSource }
  | { readonly account: AccountRequest & { readonly kind: "drop" } };

export type UserCommand =
  & { readonly group: "mysql"; readonly common: CommonOptions }
  & (
    | { readonly kind: "changeUser"; readonly change: UserChange }
    | { readonly kind: "getuser"; readonly form: FactsForm }
  );

const everywhere = { database: "*", table: "*" } as const;
const normal: Grants = { kind: "some", privileges: normalPrivileges, ...everywhere };
const everything: Grants = { kind: "everything" };

export function addUserCommands(group: Tree, found: Found<UserCommand>): void {
  addCreate(group, found, {
    name: "createuser",
    description: "Create an account with application privileges on all databases",
    grants: normal,
  });
  addCreate(group, found, {
    name: "createsuperuser",
    description: "Create an account with all privileges",
    grants: everything,
  });
  addCreateWithGrants(group, found);
  group.command("changepassword")
    .description("Change an account's password")
    .argument("<user>", "User name")
    .argument("<host>", 'Host name or pattern, such as "%"')
    .argument(
      "[password]",
      'New password; "-" reads standard input (default: prompt)',
    )
    .addOption(passwordFileOption())
    .addHelpText("after", examples("xenon mysql changepassword app %"))
    .action((...[user, host, argument, { passwordFile }, self]) => {
      const account = { kind: "password", user, host } as const;
      const password = sourceOf(argument, passwordFile);
      found({ ...start(self), kind: "changeUser", change: { account, password } });
    });
  group.command("dropuser")
    .description("Drop an account")
    .argument("<user>", "User name")
    .argument("<host>", 'Host name or pattern, such as "%"')
    .addHelpText("after", examples("xenon mysql dropuser app %"))
    .action((...[user, host, , self]) => {
      const account = { kind: "drop", user, host } as const;
      found({ ...start(self), kind: "changeUser", change: { account } });
    });
  group.command("getuser")
    .description("Print all accounts as JSON")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon mysql getuser", "xenon mysql getuser -o table"))
    .action(({ output }, self) =>
      found({ ...start(self), kind: "getuser", form: output ?? "exact" })
    );
}

interface CreateDefinition {
  readonly name: string;
  readonly description: string;
  readonly grants: Grants;
}

function addCreate(group: Tree, found: Found<UserCommand>, definition: CreateDefinition): void {
  const { name, description, grants } = definition;
  group.command(name)
    .description(description)
    .argument("<user>", "User name")
    .argument("<host>", 'Host name or pattern, such as "%"')
    .argument("[password]", 'Password; "-" reads standard input (default: prompt)')
    .argument("[ssl]", "YES to require a client certificate (X509), otherwise NO")
    .addOption(passwordFileOption())
    .addHelpText(
      "after",
      examples(
        `xenon mysql ${name} app % NO`,
        `xenon mysql ${name} app % NO --password-file /root/app.password`,
        `xenon mysql ${name} app 10.0.0.% - YES`,
      ),
    )
    .action((...[user, host, third, fourth, { passwordFile }, self]) => {
      // The password is optional, so a third and last argument is YES or NO.
      const [argument, ssl] = fourth === undefined ? [undefined, third] : [third, fourth];
      const requireX509 = yesOrNo(ssl);
      const password = sourceOf(argument, passwordFile);
      const account = { kind: "create", user, host, requireX509, grants } as const;
      found({ ...start(self), kind: "changeUser", change: { account, password } });
    });
}

function addCreateWithGrants(group: Tree, found: Found<UserCommand>): void {
  group.command("createuserwithgrants")
    .description("Create an account with specific privileges")
    .requiredOption("--user <name>", "User name")
    .option("--passwd <password>", 'Password; "-" reads standard input')
    .addOption(passwordFileOption())
    .option("--database <name>", "Database name or pattern", "*")
    .option("--table <name>", "Table name", "*")
    .option("--host <host>", "Host name or pattern", "%")
    .requiredOption("--privs <list>", 'Privileges such as "SELECT,INSERT"', privileges)
    .option("--ssl <YES|NO>", "Whether to require a client certificate (X509)", "NO")
    .addHelpText(
      "after",
      examples(
        'xenon mysql createuserwithgrants --user app --database shop --privs "SELECT,INSERT"',
      ),
    )
    .action((options, self) => {
      const { user, passwd, passwordFile, database, table, host, privs, ssl } = options;
      const grants = {
        kind: "some",
        privileges: privs,
        database: database || "*",
        table: table || "*",
      } as const;
      const requireX509 = yesOrNo(ssl);
      const account = { kind: "create", user, host: host || "%", requireX509, grants } as const;
      const password = sourceOf(passwd, passwordFile);
      found({ ...start(self), kind: "changeUser", change: { account, password } });
    });
}

function start(self: Tree) {
  return { group: "mysql", common: commonOf(self) } as const;
}

function passwordFileOption() {
  return new Option("--password-file <path>", "Read the password from the first line of this file");
}

function privileges(text: string): readonly string[] {
  try {
    return parsePrivileges(text);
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
