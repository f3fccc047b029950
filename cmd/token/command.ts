/** Command definitions of `xenon token`. */
import { InvalidArgumentError, Option } from "@commander-js/extra-typings";
import {
  tokenNamePattern,
  tokenPattern,
  type TokenRole,
  tokenRoles,
} from "../../agent/base/schemas/auth.ts";
import {
  commonOf,
  examples,
  type Found,
  outputOption,
  parseSpan,
  type Tree,
} from "../arguments.ts";
import type { CommonOptions, FactsForm } from "../options.ts";

export type TokenCommand =
  & { readonly group: "token"; readonly common: CommonOptions }
  & (
    /** A null `forMs` means that the token does not expire. */
    | {
      readonly kind: "create";
      readonly name: string;
      readonly role: TokenRole;
      readonly forMs: number | null;
      readonly form: FactsForm;
    }
    | { readonly kind: "list"; readonly form: FactsForm }
    | { readonly kind: "expire"; readonly name: string; readonly inMs: number }
    | { readonly kind: "revoke"; readonly name: string }
  );

const defaultLifeMs = 90 * 86_400_000;
const lifeMsMax = 3_650 * 86_400_000;

export function addToken(tree: Tree, found: Found<TokenCommand>): void {
  const group = tree.command("token")
    .description("Manage access tokens for the HTTP API and remote commands")
    .addHelpText("after", examples("xenon token create alice --role operator", "xenon token list"));
  group.command("create")
    .description("Create a token for the whole cluster, and print it once")
    .argument("<name>", "Name of the person or tool, as the audit log shows it", parseName)
    .addOption(
      new Option("--role <role>", "A viewer can only read").choices(tokenRoles).default(
        "viewer" as const,
      ),
    )
    .option(
      "--expires <duration>",
      'Such as "12h", or "never" (default: 90d)',
      (text) => text === "never" ? Infinity : parseLife(text),
    )
    .addOption(outputOption())
    .addHelpText(
      "after",
      examples(
        "xenon token create alice --role operator",
        "xenon token create grafana --expires never",
      ),
    )
    .action((name, { role, expires = defaultLifeMs, output }, self) => {
      const forMs = expires === Infinity ? null : expires;
      found({
        group: "token",
        kind: "create",
        name,
        role,
        forMs,
        form: output ?? "usual",
        common: commonOf(self),
      });
    });
  group.command("list")
    .description("List the tokens, including expired and revoked ones")
    .addOption(outputOption())
    .addHelpText("after", examples("xenon token list", "xenon token list -o json"))
    .action(({ output }, self) =>
      found({ group: "token", kind: "list", form: output ?? "usual", common: commonOf(self) })
    );
  group.command("expire")
    .description("Make a token expire earlier, for example while it is replaced")
    .argument("<name>", "Name of the token", parseName)
    .option("--in <duration>", "Remaining lifetime (default: none)", parseLife)
    .addHelpText("after", examples("xenon token expire grafana --in 1h"))
    .action((name, { in: inMs = 0 }, self) =>
      found({ group: "token", kind: "expire", name, inMs, common: commonOf(self) })
    );
  group.command("revoke")
    .description("Revoke a token on all members")
    .argument("<name>", "Name of the token", parseName)
    .addHelpText("after", examples("xenon token revoke alice"))
    .action((name, _options, self) =>
      found({ group: "token", kind: "revoke", name, common: commonOf(self) })
    );
}

function parseName(text: string): string {
  // Commander would repeat the argument in its message.
  if (tokenPattern.test(text)) {
    throw new Error(
      'Give the name of the token, not the token itself; "xenon token list" shows the names',
    );
  }
  if (tokenNamePattern.test(text)) return text;
  throw new InvalidArgumentError(
    'Expected up to 64 letters, digits and "_.@-", starting with a letter or digit.',
  );
}

function parseLife(text: string): number {
  const { ms } = parseSpan(text);
  if (ms <= lifeMsMax) return ms;
  throw new InvalidArgumentError("Expected at most 3650d.");
}
