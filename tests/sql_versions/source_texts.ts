/** Extracts every string in the source, with a placeholder for each interpolated value. */
import { listFiles } from "../tidy_lists.ts";
import { hole } from "./check.ts";

export interface SourceText {
  readonly path: string;
  readonly text: string;
}

const ours = /^(agent|backup|cmd|mysql|procedures|sandbox)\/.*(?<!_test)\.ts$/;

export function sourceTexts(root: string): readonly SourceText[] {
  return listFiles(root).filter((path) => ours.test(path))
    .flatMap((path) =>
      textsOf(path, Deno.readTextFileSync(`${root}${path}`)).map((text) => ({ path, text }))
    );
}

/** Strings joined by "+" count as one. */
export function textsOf(path: string, source: string): readonly string[] {
  const found: string[] = [];
  const keep = (node: Node & { readonly parent?: unknown }) => {
    const above = node.parent as Node | undefined;
    if (above?.type === "BinaryExpression" && above.operator === "+") return;
    if (above !== undefined && (/^(Import|Export)/.test(above.type) || asksTable(above))) return;
    const text = textOf(node);
    if (text !== null) found.push(text);
  };
  Deno.lint.runPlugin(
    {
      name: "texts",
      rules: {
        all: { create: () => ({ Literal: keep, TemplateLiteral: keep, BinaryExpression: keep }) },
      },
    },
    path,
    source,
  );
  return found;
}

type Node = Deno.lint.Node;

function asksTable(node: Node): boolean {
  return node.type === "CallExpression" && node.callee.type === "Identifier" &&
    node.callee.name === "has";
}

/** Null if the node is not a string. */
function textOf(node: Node): string | null {
  if (node.type === "Literal") return typeof node.value === "string" ? node.value : null;
  if (node.type === "TemplateLiteral") return node.quasis.map(({ cooked }) => cooked).join(hole);
  if (node.type !== "BinaryExpression" || node.operator !== "+") return null;
  const left = textOf(node.left);
  const right = textOf(node.right);
  return left === null && right === null ? null : `${left ?? hole}${right ?? hole}`;
}
