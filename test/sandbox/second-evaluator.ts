/**
 * Judges the emulator's authorizations with @cloud-copilot/iam-simulate, which also knows which resource types and condition
 * keys each action has. That package is under the AGPL, so only tests may import it: they are not in the npm package.
 *
 * `node test/sandbox/second-evaluator.ts FILE` judges the log of any emulator that ran with `ZONEWRIGHT_IAM_LOG=FILE`.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createValidatedPolicy, validateIdentityPolicy } from '@cloud-copilot/iam-policy';
import { runSimulation, runUnsafeSimulation, type Simulation } from '@cloud-copilot/iam-simulate';
import type { Decision } from '../../sandbox/aws/iam/decision-log.ts';
import type { PolicyDecision } from '../../sandbox/aws/iam/policy.ts';

const DECISIONS = {
  Allowed: 'allowed',
  ExplicitlyDenied: 'denied',
  ImplicitlyDenied: 'not allowed',
} as const;
/** The evaluator cannot tell the action or the resource's type, so it judges the request without its catalogue. */
const UNTYPED = [
  'invalid.action',
  'invalid.service',
  'no.resource.types',
  'multiple.resource.types',
  'must.use.wildcard',
];

/** Without a version, IAM would take policy variables literally. Real policies have one. */
const versioned = (policy: object): object => ({ Version: '2012-10-17', ...policy });

/**
 * Known difference: the evaluator takes a wildcard for a resource's type literally, but EC2's own example policies use one.
 * Every resource has a type, so a single wildcard means the same.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/supported-iam-actions-tagging.html
 */
const withoutTypeWildcards = (policy: object): object =>
  JSON.parse(JSON.stringify(policy).replaceAll(/("arn:[\w-]+:ec2:[^":]*:[^":]*:\*)\/\*"/g, '$1"'));

/**
 * Known difference: the evaluator drops these keys, because it expects a slash before the variable part of a key.
 * https://docs.aws.amazon.com/kms/latest/developerguide/conditions-kms.html#conditions-kms-encryption-context
 */
const ENCRYPTION_CONTEXT = 'kms:EncryptionContext:';

const validatedPolicies = new WeakMap<object, object>();

/** Validation is slow, and thousands of decisions share a policy. */
function validated(policy: object): object {
  const result =
    validatedPolicies.get(policy) ??
    createValidatedPolicy(withoutTypeWildcards(versioned(policy)), validateIdentityPolicy);
  validatedPolicies.set(policy, result);
  return result;
}

function simulationOf({ accountId, principal, policies, request }: Decision): Simulation {
  const { own, boundary, trust } = policies;
  const { action, context } = request;
  // Known difference: AWS puts a literal "*" for an id that does not exist, and the evaluator would ask whether any id is allowed.
  const resource = request.resource === '*' ? '*' : request.resource.replaceAll('*', 'unknown');
  const named = (policy: object, index: number) => ({ name: `policy ${index}`, policy: validated(policy) });
  // The emulator takes every key's policy for the default one, and logs a role's trust policy in a decision of its own.
  const Principal = { AWS: `arn:${principal.split(':')[1]}:iam::${accountId}:root` };
  const delegation = { Effect: 'Allow', Principal, Action: action, Resource: '*' };
  const resourcePolicy =
    trust ?? (/^(kms:|sts:AssumeRole)/.test(action) ? { Statement: [delegation] } : undefined);
  return {
    request: { principal, action, resource: { resource, accountId }, contextVariables: context },
    identityPolicies: own.filter(({ Statement }) => [Statement].flat().length > 0).map(named),
    permissionBoundaryPolicies: boundary && [named(boundary, 0)],
    resourcePolicy:
      resourcePolicy && createValidatedPolicy(versioned(resourcePolicy), () => [], { name: 'resource' }),
    serviceControlPolicies: [],
    resourceControlPolicies: [],
  };
}

/** Judges the policies' text alone, for requests that AWS would never see. */
export const decideByText = (decision: Decision): PolicyDecision =>
  DECISIONS[runUnsafeSimulation(simulationOf(decision), {})];

async function decide(decision: Decision): Promise<{ theirs: string; isTyped: boolean }> {
  // The catalogue lacks the condition keys of an account's own identity providers, and a missing role has no valid policy.
  if (decision.policies.trust) return { theirs: decideByText(decision), isTyped: true };
  const result = await runSimulation(simulationOf(decision), {});
  const dropped = (result.resultType === 'single' && result.result.ignoredContextKeys) || [];
  if (dropped.some((key) => key.startsWith(ENCRYPTION_CONTEXT))) {
    const isKept = (key: string): boolean => key.startsWith(ENCRYPTION_CONTEXT) || !dropped.includes(key);
    const context = Object.fromEntries(
      Object.entries(decision.request.context).filter(([key]) => isKept(key)),
    );
    return {
      theirs: decideByText({ ...decision, request: { ...decision.request, context } }),
      isTyped: true,
    };
  }
  if (result.resultType !== 'error') return { theirs: DECISIONS[result.overallResult], isTyped: true };
  if (UNTYPED.includes(result.errors.message)) return { theirs: decideByText(decision), isTyped: false };
  return { theirs: JSON.stringify(result.errors), isTyped: true };
}

export interface Comparison {
  readonly judged: number;
  readonly differences: readonly string[];
  /** The actions that were judged without the catalogue. */
  readonly untyped: readonly string[];
}

/** Two denials agree, whether or not they are explicit: the call fails alike. */
export async function compareDecisions(file: string): Promise<Comparison> {
  const lines = readFileSync(file, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
  const policies = new Map(lines.filter((line) => line.policies).map((line) => [line.id, line.policies]));
  const decisions = lines
    .filter((line) => line.request)
    .map((line): Decision => ({ ...line, policies: policies.get(line.id) }));
  const differences = new Set<string>();
  const untyped = new Set<string>();
  for (const one of decisions) {
    const { action, resource } = one.request;
    const { theirs, isTyped } = await decide(one);
    if (!isTyped) untyped.add(action);
    const agreeing = one.decision === 'allowed' ? ['allowed'] : ['denied', 'not allowed'];
    if (!agreeing.includes(theirs))
      differences.add(`${action} on ${resource} by ${one.principal}: ours ${one.decision}, theirs ${theirs}`);
  }
  return { judged: decisions.length, differences: [...differences], untyped: [...untyped].toSorted() };
}

export async function assertEvaluatorsAgree(file: string, atLeast: number): Promise<Comparison> {
  const comparison = await compareDecisions(file);
  assert.deepEqual(comparison.differences, []);
  assert.ok(comparison.judged >= atLeast, `only ${comparison.judged} decisions in "${file}"`);
  return comparison;
}

/** Turns the log on for the emulators of this process, and returns its path. */
export function logDecisions(): string {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-iam-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  return (process.env['ZONEWRIGHT_IAM_LOG'] ||= join(folder, 'decisions.jsonl'));
}

if (process.argv[1] === import.meta.filename) {
  const comparison = await compareDecisions(process.argv[2] ?? '');
  console.log(JSON.stringify(comparison, null, 2));
  process.exitCode = comparison.differences.length === 0 ? 0 : 1;
}
