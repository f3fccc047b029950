/** Builds an earlier commit, so that one run can compare it with the checkout. */

const root = new URL("../", import.meta.url).pathname;

export interface Program {
  readonly name: string;
  readonly path: string;
}

/** Builds the executable of an earlier commit with the current runtime. */
export function buildCommit(commit: string): Program & Disposable {
  const directory = Deno.makeTempDirSync({ prefix: "xenon-commit-" });
  const sources = `${directory}/sources`;
  const remove = () => {
    git("worktree", "remove", "--force", sources);
    Deno.removeSync(directory, { recursive: true });
  };
  git("worktree", "add", "--quiet", "--detach", sources, commit);
  try {
    for (const name of ["node_modules", ".cache"]) {
      Deno.symlinkSync(Deno.realPathSync(`${root}${name}`), `${sources}/${name}`);
    }
    const path = `${directory}/xenon`;
    command([`${sources}/packaging/build.sh`, path]);
    return { name: commit, path, [Symbol.dispose]: remove };
  } catch (error) {
    remove();
    throw error;
  }
}

function git(...words: readonly string[]): void {
  command(["git", "-C", root, ...words]);
}

function command([program = "", ...args]: readonly string[]): void {
  const { success } = new Deno.Command(program, { args: [...args] }).outputSync();
  if (!success) throw new Error(`Cannot run ${program} ${args.join(" ")}`);
}
