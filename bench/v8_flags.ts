/** The memory settings with which the executable starts Deno, for processes that run from source. */
const launcher = Deno.readTextFileSync(new URL("../packaging/launch.sh", import.meta.url));

export const v8Flags = `--v8-flags=${/^v8_flags=(.*)/m.exec(launcher)![1]}`;
