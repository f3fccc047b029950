/**
 * Project lint rules: short functions, few parameters, no default exports, no `any`, no compressed
 * expressions, no parsing of xenon's own messages, no prose in the patterns of live tests, and no
 * clock, randomness, timer, disk or network in a pure file. `deno lint` shows them in the editor.
 * tests/tidy_test.ts runs them again, so that only a pattern can opt out, and only with a reason.
 */
import { isPure } from "./tidy_lists.ts";

const functionLinesMax = 90;
const parametersMax = 5;

/** Global objects that a pure file may not name at all. */
const worldObjects = new Set(["Deno", "crypto", "performance", "console", "process"]);
/** Global functions that a pure file may not call. */
const worldCalls = new Set(["fetch", "setTimeout", "setInterval", "queueMicrotask"]);
/** Members that make a harmless global impure. */
const worldMembers = new Set(["Date.now", "Math.random", "AbortSignal.timeout"]);

/** Identifiers that hold xenon's own messages. Output of other programs is named differently. */
const messageNames = new Set([
  "because",
  "cause",
  "why",
  "reason",
  "messages",
  "sentence",
  "ineligible",
  "refused",
  "message",
  "messageOf",
  "fix",
  "note",
  "refusal",
  "problem",
]);
const textQuestions = new Set(["startsWith", "endsWith", "includes", "indexOf", "match", "search"]);
/** Exempt: they read logs or the errors of MySQL and the runtime, or only format a message. */
const messageReaders = [
  "agent/diagnosis/checks/vip_privileges.ts",
  "agent/features/data/tables/repair.ts",
  "agent/features/monitoring/webhooks/post.ts",
  "agent/transport/rpc/peers.ts",
  "cmd/exit.ts",
  "lib/errno.ts",
  "mysql/accounts/privileges.ts",
  "mysql/client/login.ts",
  "mysql/operations/drain.ts",
  "mysql/replication/receiver_causes.ts",
  "mysql/row_values.ts",
  "mysql/safe_text.ts",
  "sandbox/timeline.ts",
  "ui/format.ts",
];

/** Four words in a row. SQL keywords, options and names with an underscore are not words. */
const prose = /(?<![\w-])[A-Za-z][a-z']*(?:[,:;]? [a-z][a-z']*(?![\w-])){3}/;
/** Commands, and the messages of other programs. */
const notProse = new RegExp(
  [
    "xenon [a-z]+",
    "Access denied for user",
    "No space left on device",
    "Row size too large",
    "Waiting for [a-z ]+ lock",
    "does not match certificate",
  ].join("|"),
  "g",
);
/** Functions that search for their string arguments. */
const searches = new Set([
  "RegExp",
  "endsWith",
  "includes",
  "indexOf",
  "naming",
  "split",
  "startsWith",
]);

type FunctionNode =
  | Deno.lint.FunctionDeclaration
  | Deno.lint.FunctionExpression
  | Deno.lint.ArrowFunctionExpression;

const plugin: Deno.lint.Plugin = {
  name: "xenon",
  rules: {
    "function-size": { create: functionSize },
    "no-default-export": { create: noDefaultExport },
    "no-any": { create: noAny },
    "pure": { create: pure },
    "no-decision-on-message": { create: noDecisionOnMessage },
    "no-prose-pattern": { create: noProsePattern },
    "no-private-keyword": { create: noPrivateKeyword },
    "no-packed-declaration": { create: noPackedDeclaration },
    "no-conditional-chain": { create: noConditionalChain },
    "no-broken-interpolation": { create: noBrokenInterpolation },
  },
};

// Deno requires a plugin to be the default export.
// deno-lint-ignore xenon/no-default-export
export default plugin;

function functionSize(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  function check(node: FunctionNode): void {
    const lines = context.sourceCode.getText(node).split("\n").length;
    if (lines > functionLinesMax) {
      context.report({
        node,
        message: `Function has ${lines} lines, the most is ${functionLinesMax}`,
      });
    }
    if (node.params.length > parametersMax) {
      context.report({
        node,
        message: `Function has ${node.params.length} parameters, use one options record`,
      });
    }
  }
  return {
    FunctionDeclaration: check,
    FunctionExpression: check,
    ArrowFunctionExpression: check,
  };
}

function noDefaultExport(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  return {
    ExportDefaultDeclaration(node) {
      context.report({ node, message: "Default export, use a named one" });
    },
  };
}

function noAny(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  return {
    TSAnyKeyword(node) {
      context.report({ node, message: "Type any, use unknown and decode it" });
    },
  };
}

function noPrivateKeyword(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  function check(node: Deno.lint.Node): void {
    // A constructor has no form with #.
    const isConstructor = node.type === "MethodDefinition" && node.kind === "constructor";
    if (context.sourceCode.getText(node).startsWith("private ") && !isConstructor) {
      context.report({ node, message: "Keyword private, use a #name" });
    }
  }
  return { PropertyDefinition: check, MethodDefinition: check, TSParameterProperty: check };
}

function noPackedDeclaration(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  return {
    VariableDeclarator(node) {
      const value = node.init?.type === "TSAsExpression" ? node.init.expression : node.init;
      if (node.id.type !== "ArrayPattern" || value?.type !== "ArrayExpression") return;
      if (value.elements.some((element) => element?.type === "SpreadElement")) return;
      context.report({ node, message: "Packed declaration, declare each variable on its own" });
    },
  };
}

function noConditionalChain(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  const isConditional = ({ type }: Deno.lint.Node) => type === "ConditionalExpression";
  return {
    ConditionalExpression(node) {
      if (!isConditional(node.parent) && [node.consequent, node.alternate].some(isConditional)) {
        context.report({ node, message: "Chain of conditional operators, use early returns" });
      }
    },
  };
}

function noBrokenInterpolation(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  return {
    TemplateLiteral(node) {
      if (context.sourceCode.getText(node).includes("${\n")) {
        context.report({ node, message: "Line break in an interpolation, name the value first" });
      }
    },
  };
}

function pure(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  const root = new URL("../", import.meta.url).pathname;
  const path = context.filename.replace(root, "");
  if (!isPure(path)) return {};
  // A test registers itself with Deno.test, which needs no permission and touches nothing.
  const isTest = path.endsWith("_test.ts");
  return {
    MemberExpression(node) {
      if (node.object.type !== "Identifier" || node.property.type !== "Identifier") return;
      const name = `${node.object.name}.${node.property.name}`;
      if (isTest && name === "Deno.test") return;
      if (worldObjects.has(node.object.name) || worldMembers.has(name)) {
        context.report({ node, message: `Pure file says ${name}, take it through a port` });
      }
    },
    CallExpression(node) {
      if (node.callee.type === "Identifier" && worldCalls.has(node.callee.name)) {
        context.report({ node, message: `Pure file calls ${node.callee.name}` });
      }
    },
    NewExpression(node) {
      const noDate = node.callee.type === "Identifier" && node.callee.name === "Date" &&
        node.arguments.length === 0;
      if (noDate) context.report({ node, message: "Pure file reads the clock by new Date()" });
    },
  };
}

/** Message texts may change, so code must branch on names or numbers instead. */
function noDecisionOnMessage(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  const path = context.filename.replace(new URL("../", import.meta.url).pathname, "");
  if (/^(tests|bench)\/|_test\.ts$/.test(path) || messageReaders.includes(path)) return {};
  const message = "Code depends on the text of a message: use a stable name instead";
  return {
    CallExpression(node) {
      const [first] = node.arguments;
      const callee = node.callee.type === "ChainExpression" ? node.callee.expression : node.callee;
      if (callee.type !== "MemberExpression" || callee.property.type !== "Identifier") return;
      const { name } = callee.property;
      const byPattern = name === "test" || name === "exec";
      const readsMessage = (textQuestions.has(name) && isMessage(callee.object)) ||
        (byPattern && isMessage(first));
      if (readsMessage) context.report({ node, message });
    },
    BinaryExpression(node) {
      const sides = [node.left, node.right];
      const written =
        sides.some((side) =>
          (side.type === "Literal" && typeof side.value === "string" && side.value.includes(" ")) ||
          (side.type === "Identifier" && /^[A-Z]/.test(side.name))
        ) || sides.every(isMessage) && sides.some(({ type }) => type === "CallExpression");
      if (/^[!=]==$/.test(node.operator) && written && sides.some(isMessage)) {
        context.report({ node, message });
      }
    },
  };
}

/** A reworded message must not fail a test that takes minutes, and that the gate may not run. */
function noProsePattern(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  const path = context.filename.split("tests/live/")[1];
  if (path === undefined) return {};
  function check(node: Deno.lint.Node): void {
    const text = context.sourceCode.getText(node).replace(/\$\{.*?\}/g, "value").replaceAll(
      "\\s+",
      " ",
    );
    if (prose.test(text.replace(notProse, "_"))) {
      context.report({ node, message: "Pattern matches prose, assert on a name or a field" });
    }
  }
  return {
    Literal(node) {
      if (context.sourceCode.getText(node).startsWith("/") || isExpectedText(node)) check(node);
    },
    TemplateLiteral(node) {
      if (isExpectedText(node)) check(node);
    },
  };
}

/** Whether a string is searched for, or is part of the expected value of an assertion. */
function isExpectedText(node: Deno.lint.Node): boolean {
  if (!("parent" in node)) return false;
  const parent = node.parent as Deno.lint.Node;
  if (/^(Property|(Array|Binary|Object)Expression)$/.test(parent.type)) {
    return isExpectedText(parent);
  }
  if (parent.type !== "CallExpression" && parent.type !== "NewExpression") return false;
  const name = lastName(parent.callee);
  return searches.has(name) ||
    (/^(equal|deepEqual|rejects|throws)$/.test(name) && parent.arguments[1] === node);
}

function isMessage(node: Deno.lint.Node | undefined): boolean {
  return messageNames.has(lastName(node));
}

function lastName(node: Deno.lint.Node | undefined): string {
  if (node?.type === "MemberExpression") return lastName(node.property);
  if (node?.type === "ChainExpression") return lastName(node.expression);
  if (node?.type === "CallExpression") return lastName(node.callee);
  return node?.type === "Identifier" ? node.name : "";
}
