/** Tests the password prompt on a real terminal: editing works and nothing is echoed. */
import assert from "node:assert/strict";

const root = new URL("../", import.meta.url).pathname;
const patienceMs = 30_000;

/** The program under test, as the only one that reads the terminal. */
const reader = `
import { readSecret } from "${root}cmd/host/secret_input.ts";
const said = await readSecret({ kind: "prompt" }, "--password-file")
  .then((secret) => secret, (error) => error + "; next: " + error.next);
await Deno.writeTextFile(Deno.args[0], JSON.stringify(said));
`;

Deno.test("a password is prompted for twice without echo, and backspace deletes a whole character", async () => {
  const { said, screen } = await atTerminal(["gehei\u00fc\x7fm\r", "geheim\r"]);
  assert.equal(said, "geheim");
  assert.equal(screen, "Password: \r\nRepeat the password: \r\n");
});

Deno.test("mismatching passwords are prompted for again, up to three times", async () => {
  assert.equal((await atTerminal(["one\r", "two\r", "six\r", "six\r"])).said, "six");
  const never = ["one\r", "two\r"];
  assert.match(
    (await atTerminal([...never, ...never, ...never])).said,
    /do not match; next: .* --password-file/,
  );
});

Deno.test("Ctrl-C gives no password", async () => {
  assert.match((await atTerminal(["half\x03"])).said, /no password was given; next: type it/);
});

/** Answers each prompt as soon as it appears on a pseudo terminal. */
async function atTerminal(answers: readonly string[]) {
  const directory = await Deno.makeTempDir({ prefix: "xenon-prompt-" });
  try {
    await Deno.writeTextFile(`${directory}/reader.ts`, reader);
    const program = `${Deno.execPath()} run --quiet -A --config=${root}deno.json ` +
      `${directory}/reader.ts ${directory}/said`;
    const child = new Deno.Command("script", {
      args: ["--quiet", "--return", "--echo", "never", "--command", program, "/dev/null"],
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    const timer = setTimeout(() => child.kill("SIGKILL"), patienceMs);
    const screen = await converse(child, answers);
    await child.status;
    clearTimeout(timer);
    return { said: JSON.parse(await Deno.readTextFile(`${directory}/said`)) as string, screen };
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

async function converse(child: Deno.ChildProcess, answers: readonly string[]): Promise<string> {
  const writer = child.stdin.getWriter();
  const decoder = new TextDecoder();
  let screen = "";
  let answered = 0;
  for await (const bytes of child.stdout) {
    screen += decoder.decode(bytes, { stream: true });
    const asked = screen.match(/: /g)?.length ?? 0;
    while (answered < Math.min(asked, answers.length)) {
      await writer.write(new TextEncoder().encode(answers[answered++]));
    }
  }
  await writer.close().catch(() => "The program ended first.");
  return screen;
}
