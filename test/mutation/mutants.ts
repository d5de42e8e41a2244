/**
 * Lists the small faults that can be put into a module:
 *
 * - A condition, a predicate and each operand of `&&` and `||` become always true, and always false.
 * - `<`, `<=`, `>` and `>=` get the other boundary.
 * - `some` and `every` are swapped, and so are `min` and `max`.
 * - `a ?? b` loses `a`, and loses `b` if that is a call.
 * - A statement such as `assertSafe()`, `check…`, `require…` or `refuse…` is left out.
 * - A list of strings or words, a constant array or a table loses each entry, and a regular expression each alternative.
 *
 * Stryker (9.6) mutates neither a single word of a list such as the privileged pod fields, nor an operand such as `isSameCluster`
 * in `isProven && isSameCluster`. The safety rules consist largely of those, so the project does not use it.
 */
import { stripTypeScriptTypes } from 'node:module';
import { parse } from 'acorn';
import { fullAncestor } from 'acorn-walk';

interface Range {
  readonly start: number;
  readonly end: number;
}

interface Edit extends Range {
  readonly text: string;
}

export interface Mutant {
  /** Unique in its module. It has no line number, so that it outlasts changes elsewhere. */
  readonly name: string;
  /** The top-level function, class or constant that holds it. */
  readonly declaration: string;
  readonly line: number;
  readonly edit: Edit;
  /** A test can notice the mutant only if it evaluates this expression. */
  readonly expression: Range;
}

export interface ParsedModule {
  /** The source, with spaces in place of its types. */
  readonly code: string;
  readonly exports: readonly string[];
  readonly mutants: readonly Mutant[];
}

const OTHER_BOUNDARY = { '<': '<=', '<=': '<', '>': '>=', '>=': '>' };
const OTHER_METHOD = new Map(Object.entries({ some: 'every', every: 'some', min: 'max', max: 'min' }));
const COMPARISON = /^([=!]==|[<>]=?|in|instanceof)$/;
const TAKES_PREDICATE = /^(filter|some|every|find(Last)?(Index)?)$/;
const RETURNS_BOOLEAN = /^(includes|has|test|some|every|startsWith|endsWith)$|^(is|has|may)[A-Z]/;
const REFUSES = /^(assert|require|refuse|check|allowOnly)[A-Z]/;
const CONSTANT_NAME = /^[A-Z_]+$/;

const calleeOf = (node): string => node?.callee?.property?.name ?? node?.callee?.name ?? '';
const isAndOr = (node): boolean => node.operator === '&&' || node.operator === '||';
const isPredicate = (node, parent): boolean =>
  TAKES_PREDICATE.test(calleeOf(parent)) && parent.arguments[0] === node;

/** True if a branch or a selection depends on the first node. Its ancestors follow it. */
function decides([node, parent, ...above]): boolean {
  if (parent.test === node) return parent.type !== 'SwitchCase';
  if (parent.operator === '!') return true;
  // In `found && describe(found)`, the right side is a result.
  if (isAndOr(parent)) return parent.left === node || !/Literal|Object|Array/.test(node.type);
  return parent.type === 'ArrowFunctionExpression' && parent.body === node && isPredicate(parent, above[0]);
}

function* conditions(path, textOf) {
  const [node, parent] = path;
  if (isAndOr(node) || node.operator === '!' || /ChainExpression/.test(parent.type)) return;
  if (node.type === 'BlockStatement') return;
  const isBoolean =
    COMPARISON.test(node.operator) ||
    RETURNS_BOOLEAN.test(calleeOf(node.type === 'ChainExpression' ? node.expression : node)) ||
    (typeof node.value === 'boolean' && parent.type !== 'Property' && parent.type !== 'BinaryExpression');
  for (const value of ['true', 'false']) {
    const change = `${textOf(node)} → ${value}`;
    if (node.raw === value || (value === 'true' && /^(While|For|DoWhile)Statement$/.test(parent.type)))
      continue;
    if (node.type === 'Identifier' && isPredicate(node, parent)) yield [change, node, `() => ${value}`];
    else if (isBoolean || decides(path)) yield [change, node, value];
  }
}

function* operators([node], textOf, code) {
  const { left, right, operator, callee } = node;
  const boundary = OTHER_BOUNDARY[operator];
  if (boundary) {
    const start = code.indexOf(operator, left.end);
    yield [`${textOf(node)} → ${boundary}`, { start, end: start + operator.length }, boundary];
  }
  const method = OTHER_METHOD.get(callee?.property?.name);
  if (method) yield [`${textOf(callee)} → ${method}`, callee.property, method];
  if (operator === '??') {
    if (left.operator !== '??') yield [`${textOf(left)} → undefined`, left, 'undefined'];
    if (right.type === 'CallExpression') yield [`${textOf(right)} → undefined`, right, 'undefined'];
  }
}

function* checks([node, parent, above], textOf) {
  const statement = parent.type === 'AwaitExpression' ? above : parent;
  if (statement.type === 'ExpressionStatement' && REFUSES.test(calleeOf(node)))
    yield [`without ${textOf(node)}`, node, 'undefined'];
}

function* listEntries([node, parent], textOf) {
  const isConstant = CONSTANT_NAME.test(parent.id?.name ?? '');
  if (node.type === 'ArrayExpression')
    for (const entry of node.elements)
      if (isConstant || typeof entry?.value === 'string') yield [`without ${textOf(entry)}`, entry, '...[]'];
  if (node.type === 'ObjectExpression' && isConstant)
    for (const entry of node.properties) yield [`without ${textOf(entry.key ?? entry)}`, entry, '...{}'];
  if (node.type === 'TemplateLiteral' && parent.property?.name === 'split')
    for (const { start, value } of node.quasis)
      for (const { 0: word, index } of value.raw.matchAll(/\S+/g))
        yield [`without ${word}`, { start: start + index, end: start + index + word.length }, ''];
}

/** Makes each alternative of a regular expression fail to match. Its groups keep their numbers. */
function* alternatives([node]) {
  if (!node.regex) return;
  const { pattern } = node.regex;
  const groups = [{ from: 0, hasSeveral: false }];
  const tokens = `${pattern})`.matchAll(/\\.|\[(?:\\.|[^\]])*\]|\((?:\?(?:<\w+>|<?[:=!]))?|[|)]/g);
  for (const { 0: token, index } of tokens) {
    if (token.startsWith('(')) groups.push({ from: index + token.length, hasSeveral: false });
    if (token !== '|' && token !== ')') continue;
    const { from, hasSeveral } = groups.pop();
    const start = node.start + 1 + from;
    if (token === '|') groups.push({ from: index + 1, hasSeveral: true });
    if (token === '|' || hasSeveral)
      yield [`without /${pattern.slice(from, index)}/`, { start, end: start }, '(?!)'];
  }
}

function namesDeclaredBy(statement): string[] {
  const declared = statement.declaration ?? statement;
  return (declared.declarations ?? [declared]).flatMap(({ id }) => id?.name ?? []);
}

export function parseModule(source: string): ParsedModule {
  const code = stripTypeScriptTypes(source);
  const program = parse(code, { ecmaVersion: 'latest', sourceType: 'module', locations: true });
  const textOf = ({ start, end }: Range): string => code.slice(start, end).replaceAll(/\s+/g, ' ');
  const mutants: Mutant[] = [];
  const counts = new Map<string, number>();
  fullAncestor(program, (node, _, ancestors) => {
    const path = ancestors.toReversed();
    const [declaration] = namesDeclaredBy(ancestors[1] ?? program);
    if (declaration === undefined || declaration.endsWith('Schema')) return;
    if (path.slice(1).some(({ type }) => type === 'TemplateLiteral')) return;
    for (const kind of [conditions, operators, checks, listEntries, alternatives])
      for (const [change, { start, end }, text] of kind(path, textOf, code)) {
        const title = `${declaration}: ${change}`;
        const count = (counts.get(title) ?? 0) + 1;
        counts.set(title, count);
        const name = count === 1 ? title : `${title} (${count})`;
        const edit = { start, end, text };
        mutants.push({ name, declaration, line: node.loc.start.line, edit, expression: node });
      }
  });
  const exported = program.body.filter(({ type }) => type === 'ExportNamedDeclaration');
  return { code, exports: exported.flatMap(namesDeclaredBy), mutants };
}

export const withEdit = (code: string, { start, end, text }: Edit): string =>
  code.slice(0, start) + text + code.slice(end);

/** The module without a fault, and with the export `reachedMutants`: the indexes of the evaluated mutants. */
export function withCoverage(code: string, mutants: readonly Mutant[]): string {
  const edits = mutants.flatMap(({ expression: { start, end } }, index) => [
    { start, end: start, text: `(reachedMutants.add(${index}), ` },
    { start: end, end, text: ')' },
  ]);
  const edited = edits.toSorted((a, b) => b.start - a.start).reduce(withEdit, code);
  return `export const reachedMutants = new Set(); ${edited}`;
}
