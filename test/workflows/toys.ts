/** Toy operations with real resource kinds and small plans, for the tests of the operation runtime. */
import { ApplicationFailure } from '@temporalio/workflow';
import { operations } from '../../domain/operations.ts';
import { output, type PlannedStep } from '../../domain/plan.ts';
import { obtainPlanApproval } from '../../workflows/runtime/approval.ts';
import type { Operation, OperationWaitOptions } from '../../workflows/runtime/operation.ts';
import { makePlan } from '../../workflows/runtime/plan.ts';
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { continueAsNewIfHistoryIsLong } from '../../workflows/runtime/continue-as-new.ts';
import { applyPlan } from '../../workflows/runtime/steps.ts';
import { toyDefinition, toyDefinitionOf, type ToyInput } from './toys-row.ts';

const toy = { name: 'toy' };
const network = { vpcId: output('vpc'), availabilityZone: 'eu-central-1a' };

/** Six steps in three layers: a VPC and a role; two subnets and a group; a machine. */
export const toyPlan: readonly PlannedStep[] = [
  {
    ...toy,
    step: 'vpc',
    kind: 'vpc',
    plan: { cidr: '172.16.0.0/23' },
    summary: 'creating VPC 172.16.0.0/23',
  },
  {
    ...toy,
    step: 'role',
    kind: 'role',
    plan: { roleName: 'toy', statements: [] },
    summary: 'creating role toy',
  },
  {
    ...toy,
    step: 'subnet-a',
    kind: 'subnet',
    plan: { ...network, cidr: '172.16.0.0/26' },
    summary: 'creating subnet 172.16.0.0/26',
  },
  {
    ...toy,
    step: 'subnet-b',
    kind: 'subnet',
    plan: { ...network, cidr: '172.16.0.64/26' },
    summary: 'creating subnet 172.16.0.64/26',
  },
  {
    ...toy,
    step: 'group',
    kind: 'security-group',
    plan: { vpcId: output('vpc'), groupName: 'toy', description: 'toy' },
    summary: 'creating security group toy',
  },
  {
    ...toy,
    step: 'machine',
    kind: 'instance',
    plan: {
      imageId: 'ami-toy',
      instanceType: 't3.small',
      subnetId: output('subnet-a'),
      securityGroupIds: [output('group')],
      profileName: 'toy',
      userData: '#cloud-config',
      shutdownBehavior: 'stop',
    },
    after: ['role', 'subnet-b'],
    summary: 'launching machine toy',
  },
];

const scaffold: readonly PlannedStep[] = [
  { ...toy, step: 'scaffold', kind: 'vpc', plan: { cidr: '10.0.0.0/24' }, summary: 'creating scaffold' },
];
const sharedStep: readonly PlannedStep[] = [
  {
    ...toy,
    step: 'name-servers',
    kind: 'delegation-set',
    plan: { callerReference: 'toy' },
    summary: 'finding name servers',
    shared: true,
  },
];

/** The toy activities are not in the product's tables, so they need types of their own. */
interface ToyOperation {
  readonly read: { readonly 'toy.look': (input: unknown, summary: string) => Promise<unknown> };
  readonly waitFor: {
    readonly 'toy.settled': (input: unknown, options: OperationWaitOptions) => Promise<unknown>;
  };
}
const asToy = (operation: Operation): ToyOperation => operation as unknown as ToyOperation;

/** Runs the six-step plan, with an optional approval before it and an optional wait and query after it. */
export function ToyZone(raw: unknown): Promise<{ machine: string | undefined }> {
  return runOperation(toyDefinition, raw, async (operation, input) => {
    if (input.approval) await approved(operation);
    if (input.scaffold) await applyPlan(operation, scaffold, { temporary: true });
    if (input.shared) await applyPlan(operation, sharedStep);
    const refs = await applyPlan(operation, toyPlan);
    if (input.wait) await waitForToy(operation, input.wait);
    if (input.look) await asToy(operation).read['toy.look']({}, 'looking at the toy');
    return { machine: refs.get('machine')?.id };
  });
}

async function approved(operation: Operation): Promise<void> {
  const question = {
    id: 'approve',
    text: 'Make the toy zone?',
    choices: ['approve', 'reject'],
    default: 'reject',
  };
  if ((await operation.ask(question)) !== 'approve') {
    throw ApplicationFailure.nonRetryable('Plan of the toy zone was not approved', 'Declined');
  }
}

async function waitForToy(operation: Operation, wait: NonNullable<ToyInput['wait']>): Promise<void> {
  const { giveUpMs, progressMs } = wait;
  await asToy(operation).waitFor['toy.settled'](
    {},
    { what: 'the toy to settle', giveUpMs, ...(progressMs === undefined ? {} : { progressMs }) },
  );
}

/** Applies two plans concurrently. */
export function ToyTwins(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const left = toyPlan.filter(({ step }) => step === 'vpc');
    const right = toyPlan.filter(({ step }) => step === 'role');
    await Promise.all([applyPlan(operation, left), applyPlan(operation, right)]);
  });
}

/** Creates the VPC of a real zone plan, asks whether to continue, and creates the subnets. */
export function ToyPlanned(raw: unknown): Promise<string> {
  return runOperation(toyDefinitionOf(operations.CreateZone.input), raw, async (operation, input) => {
    const plan = await makePlan(operation, 'CreateZone', input);
    await obtainPlanApproval(operation, plan.hash, 'make a planned toy');
    const begun = plan.steps.filter(({ kind }) => kind === 'vpc');
    const refs = await applyPlan(operation, begun);
    await operation.ask({ id: 'on', text: 'Go on?', choices: ['yes'], default: 'yes' });
    const rest = plan.steps.filter(({ kind }) => kind === 'subnet');
    await applyPlan(operation, rest, { refs });
    return plan.hash;
  });
}

/** Has a bug after its first layer; `toys-fixed.ts` holds the fixed code. */
export function ToyBroken(raw: unknown): Promise<string> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const refs = await applyPlan(operation, toyPlan.slice(0, 2));
    return (refs.get('no such step') as { id: string }).id;
  });
}

/** Its second step uses what the first one does not return. */
export function ToyAstray(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const [vpc] = toyPlan;
    assertStep(vpc);
    const plan = { roleName: { ...output('vpc'), field: 'arn' }, statements: [] };
    await applyPlan(operation, [vpc, { ...toy, step: 'role', kind: 'role', plan, summary: 'creating role' }]);
  });
}

function assertStep(step: PlannedStep | undefined): asserts step is PlannedStep {
  if (!step) throw new Error('The toy plan is empty');
}

/** Has a bug in its ledger callback, for use with a step that fails at the same time. */
export function ToyBug(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const note = ({ step }: { readonly step: string }) => {
      if (step === 'role') throw new TypeError('a bug in workflow code');
    };
    const written = async () => undefined;
    await applyPlan(operation, toyPlan.slice(0, 2), { ledger: { begin: written, note, written } });
  });
}

/** Like a bake: a query finds that the machine failed, the enclosing step asks, and a retry creates a new one. */
export function ToyBake(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, (operation) =>
    operation.askOnFailure('bake', async (retries) => {
      await applyPlan(operation, scaffold, { temporary: true, incarnation: retries + 1 });
      await asToy(operation).read['toy.look']({}, 'reading the result');
    }),
  );
}

/** Its only step runs on the zone's Temporal worker. */
export function ToyAdmission(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const plan = { node: 'i-toy', instanceId: 'i-toy', labels: {} };
    const step = {
      ...toy,
      step: 'admission',
      kind: 'node-admission',
      plan,
      summary: 'admitting i-toy',
    } as const;
    await applyPlan(operation, [step]);
  });
}

/** Needs approval but never asks for it. Schedules may not start it. */
export function ToyHasty(raw: unknown): Promise<void> {
  const row = { ...toyDefinition, approval: true, startedBy: ['person'] as const };
  return runOperation(row, raw, async (operation, { hasty }) => {
    const probe = { zone: 'zone03', name: 'probe' } as never;
    if (hasty === 'waitFor') await operation.waitFor['pod.answers'](probe, { what: 'a pod to answer' });
    else if (hasty) await operation[hasty]['pod.remove'](probe, 'removing a pod');
    await applyPlan(operation, toyPlan);
  });
}

/** Creates a VPC and two in-cluster resources in sequence, and then runs a query. */
export function ToyBorder(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const [vpc] = toyPlan;
    assertStep(vpc);
    const node = { node: 'i-toy', instanceId: 'i-toy' };
    await applyPlan(operation, [
      vpc,
      { ...toy, step: 'node', kind: 'node', plan: node, summary: 'knowing i-toy', after: ['vpc'] },
      {
        ...toy,
        step: 'admission',
        kind: 'node-admission',
        summary: 'admitting i-toy',
        plan: { ...node, labels: {} },
        after: ['node'],
      },
    ]);
    await asToy(operation).read['toy.look']({}, 'looking at the toy');
  });
}

/** Creates two resources in sequence, with a commit point after each. */
export function ToySeries(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const names = (operation.checkpoint ?? ['first', 'second']) as readonly string[];
    for (const [at, name] of names.entries()) {
      const plan = { cidr: '10.0.0.0/24' };
      await applyPlan(operation, [{ ...toy, step: name, kind: 'vpc', plan, summary: `creating ${name}` }]);
      await operation.passCommitPoint(`${name} has taken over`, () =>
        asToy(operation).read['toy.look']({}, `settling ${name}`),
      );
      const rest = names.slice(at + 1);
      if (rest.length > 0) await continueAsNewIfHistoryIsLong(operation, rest);
    }
  });
}

/** Ends in its second run. */
export function ToyContinued(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    if (!operation.checkpoint) await continueAsNewIfHistoryIsLong(operation, {}, 1);
  });
}

/** Runs five waits in sequence. */
export function ToyWaits(raw: unknown): Promise<void> {
  return runOperation(toyDefinition, raw, async (operation) => {
    for (let thing = 1; thing <= 5; thing++)
      await asToy(operation).waitFor['toy.settled']({}, { what: `thing ${thing}`, giveUpMs: 60_000 });
  });
}
