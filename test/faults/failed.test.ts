/**
 * Failed or aborted operations leave nothing behind, even if a request takes effect late. Foreign resources with their
 * tags are neither adopted nor deleted. All cases run concurrently, on a worker that runs every activity and undo twice.
 */
import assert from 'node:assert/strict';
import { after, before, suite, test } from 'node:test';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  DeleteSubnetCommand,
  DeleteVpcCommand,
  EC2Client,
  type ResourceType,
  type TagSpecification,
} from '@aws-sdk/client-ec2';
import type { WorkflowHandle } from '@temporalio/client';
import type { FaultInput } from '../../sandbox/aws/proxy/faults.ts';
import { drawPoints, seed } from '../sampling.ts';
import { MAY_STAY } from './harness/end-state.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './harness/laboratory.ts';
import { failingBake, smallBake, zoneImage } from './harness/recipes.ts';
import { resetAccount } from './harness/reset-account.ts';
import { runPhase, type Ended, type Phase, type Start } from './harness/run.ts';
import { withWorker } from './harness/scenario.ts';
import { createOtherZone, createZone, type Prepare } from './harness/scenarios.ts';
import { untilValue } from '../waiting.ts';

interface Case {
  readonly prepare: Prepare;
  /** Faults for the AWS calls that contain this run's names. */
  readonly faults?: (start: Start) => readonly FaultInput[];
  readonly during?: (handle: WorkflowHandle, lab: Laboratory) => Promise<void>;
  readonly outcome: 'aborted' | 'rolled back';
  readonly message: RegExp;
}

/** Up to these history events the operations create resources. Then a bake cleans up, and a zone boots its machines. */
const EVENTS_OF_BAKE = 140;
const EVENTS_OF_NETWORK = 330;
const abortAt =
  (events: number) =>
  async (handle: WorkflowHandle): Promise<void> => {
    await untilValue(async () => (await handle.describe()).historyLength >= events, Boolean, 120, 100);
    await handle.executeUpdate('abort', { args: [{ actor: 'harness', reason: `after event ${events}` }] });
  };

/** Matches the EC2 call that creates a resource with this name. */
const naming = (action: string, name: string): FaultInput['match'] => ({
  service: 'ec2',
  action,
  params: { 'TagSpecification.1.Tag.1.Value': `*${name}*` },
});

/**
 * The first request takes effect long after its connection was lost, and after the abort. A late resource inside a VPC
 * would block the VPC's deletion, so its own undo must find it within the consistency window. The sweep finds a late VPC.
 */
const late = (action: string, ms: number): Case => ({
  prepare: smallBake,
  faults: ({ own }) => [
    { match: { ...naming(action, own[1] ?? ''), times: 1 }, effect: { kind: 'delay-effect', ms } },
  ],
  during: async (handle, { front }) => {
    await untilValue(() => front.hasFaultFired(action), Boolean, 120, 100);
    await abortAt(0)(handle);
  },
  outcome: 'aborted',
  message: /Aborted; everything was undone/,
});

const refused = (action: string, name: (start: Start) => string, prepare: Prepare): Case => ({
  prepare,
  faults: (start) => [
    {
      match: naming(action, name(start)),
      effect: { kind: 'error', code: 'UnauthorizedOperation', status: 403, message: 'You may not.' },
    },
  ],
  outcome: 'rolled back',
  message: /UnauthorizedOperation.*everything was undone/,
});

const [early = 0, middle = 0, end = 0] = drawPoints('abort', 3, 8, EVENTS_OF_BAKE);
const [zoneAbortEvent = 0] = drawPoints('abort of a zone', 1, 20, EVENTS_OF_NETWORK);
const aborted = (events: number, prepare: Prepare = smallBake): Case => ({
  prepare,
  during: abortAt(events),
  outcome: 'aborted',
  message: /Aborted; everything was undone/,
});

const CASES: Readonly<Record<string, Case>> = {
  [`a bake that is aborted after event ${early}`]: aborted(early),
  [`a bake that is aborted after event ${middle}`]: aborted(middle),
  [`a bake that is aborted after event ${end}`]: aborted(end),
  'a bake whose VPC appears after its undo': late('CreateVpc', 4_000),
  'a bake whose subnet appears after its undo': late('CreateSubnet', 1_500),
  'a bake whose internet gateway is refused': refused(
    'CreateInternetGateway',
    ({ own }) => own[1] ?? '',
    smallBake,
  ),
  'a bake whose builder fails': {
    prepare: failingBake,
    outcome: 'rolled back',
    message: /this recipe cannot be installed[^]*everything was undone/,
  },
  'a zone whose border is refused': refused('RunInstances', () => 'border-0', createZone),
  [`a zone that is aborted after event ${zoneAbortEvent}`]: aborted(zoneAbortEvent, createOtherZone),
};

/** The simulated EC2 makes one change at a time, so with all cases at once a request can queue for several seconds. */
const TIMEOUTS = { ZONEWRIGHT_REQUEST_TIMEOUT_MS: '12000', ZONEWRIGHT_LONGEST_REQUEST_MS: '12000' };

suite('operations that fail leave nothing', () => {
  let lab: Laboratory;
  let ec2: EC2Client;
  let phase: Phase;
  const planted: { vpc: string; subnet: string; other: string } = { vpc: '', subnet: '', other: '' };
  const names = Object.keys(CASES);

  before(async () => {
    lab = await openLaboratory();
    ec2 = new EC2Client(lab.context.aws);
    await withWorker('plain', async () => {
      await resetAccount(lab);
      await zoneImage(lab);
    });
    const run = String(process.pid);
    const starts = await Promise.all(
      Object.values(CASES).map(({ prepare }, n) => prepare(lab, `${run}-${n}`)),
    );
    const targets = await Promise.all(['vpc', 'subnet'].map((what) => smallBake(lab, `${run}-${what}`)));
    const delayed = targets.map((start) => ({ ...start, startDelayMs: 5_000 }));
    const baseline = await lab.front.inventory();
    await lab.front.fault(
      Object.values(CASES).flatMap(({ faults }, n) => faults?.(starts[n] as Start) ?? []),
    );
    phase = await withWorker(
      'twice',
      () =>
        runPhase(lab, [...starts, ...delayed], baseline, async (handles) => {
          const during = Object.values(CASES).map(({ during: disturb }, n) =>
            disturb?.(handles[n] as WorkflowHandle, lab),
          );
          await Promise.all([...during, plant(handles.slice(starts.length))]);
        }),
      TIMEOUTS,
    );
  });
  after(async () => {
    const { vpc, subnet, other } = planted;
    if (subnet !== '') await ec2.send(new DeleteSubnetCommand({ SubnetId: subnet }));
    for (const VpcId of [vpc, other]) if (VpcId !== '') await ec2.send(new DeleteVpcCommand({ VpcId }));
    ec2.destroy();
    await closeLaboratory(lab);
  });

  /** A VPC with the right tags and another address range; a subnet with the right tags in another VPC. */
  async function plant([first, second]: readonly WorkflowHandle[]): Promise<void> {
    const forVpc = await tagsFor(first as WorkflowHandle, 'network/vpc', 'vpc');
    const vpc = await ec2.send(
      new CreateVpcCommand({ CidrBlock: '10.99.0.0/16', TagSpecifications: forVpc }),
    );
    const other = await ec2.send(new CreateVpcCommand({ CidrBlock: '10.98.0.0/16' }));
    planted.vpc = vpc.Vpc?.VpcId ?? '';
    planted.other = other.Vpc?.VpcId ?? '';
    const subnet = await ec2.send(
      new CreateSubnetCommand({
        VpcId: planted.other,
        CidrBlock: '10.98.0.0/24',
        TagSpecifications: await tagsFor(second as WorkflowHandle, 'network/subnet', 'subnet'),
      }),
    );
    planted.subnet = subnet.Subnet?.SubnetId ?? '';
  }

  async function tagsFor(
    handle: WorkflowHandle,
    step: string,
    type: ResourceType,
  ): Promise<TagSpecification[]> {
    const { runId } = await handle.describe();
    const tags = {
      operation: `${handle.workflowId}.${runId.slice(-8)}`,
      step,
      incarnation: '1',
      attempt: '1',
    };
    const Tags = Object.entries(tags).map(([key, Value]) => ({ Key: `zonewright:${key}`, Value }));
    return [{ ResourceType: type, Tags }];
  }

  for (const [n, name] of names.entries()) {
    test(name, (t) => {
      t.diagnostic(`seed ${seed}`);
      const { outcome, message } = CASES[name] as Case;
      const ended = phase.ended[n];
      // An early abort can arrive before the first step.
      const isUntouched = outcome === 'aborted' && ended?.record?.steps.length === 0;
      failed(ended, outcome, isUntouched ? /Aborted; nothing was created/ : message);
    });
  }

  test('all resources that they created are deleted', () => {
    const left = phase.endState.filter((line) => !MAY_STAY.test(line) && !line.includes('10.9'));
    const ours = new Set(Object.values(planted));
    assert.equal(ours.size, 3);
    const unplanted = left.filter((line) => !/^\+ .*"kind":"(vpc|subnet)"/.test(line));
    assert.deepEqual(unplanted, []);
    assert.equal(left.length - unplanted.length, ours.size, left.join('\n'));
  });

  test('the delayed requests did take effect', (t) => {
    t.diagnostic(`the slowest AWS call took ${Math.max(...phase.calls.map(({ ms }) => ms))} ms`);
    const delayed = phase.calls.filter(({ fault }) => fault === 'delay-effect').map(({ action }) => action);
    assert.deepEqual(delayed.toSorted(), ['CreateSubnet', 'CreateVpc']);
  });

  test('a planted VPC of another address range is neither adopted nor deleted', async () => {
    failed(
      phase.ended.at(-2),
      'rolled back',
      new RegExp(`Cannot adopt VPC.*"${planted.vpc}".*10\\.99\\.0\\.0/16`),
    );
    assert.ok((await lab.front.inventory()).some(({ id }) => id === planted.vpc));
  });

  test('a planted subnet in another VPC is neither adopted nor deleted', async () => {
    failed(
      phase.ended.at(-1),
      'rolled back',
      new RegExp(`Cannot adopt subnet.*"${planted.subnet}".*${planted.other}`),
    );
    assert.ok((await lab.front.inventory()).some(({ id }) => id === planted.subnet));
  });

  function failed(ended: Ended | undefined, outcome: string, message: RegExp): void {
    assert.match(ended?.failure ?? 'it succeeded', message);
    assert.equal(ended?.record?.outcome, outcome);
    const states = new Set(ended?.record?.steps.map(({ state }) => state));
    assert.ok(!states.has('left') && !states.has('running'), [...states].join(', '));
  }
});
