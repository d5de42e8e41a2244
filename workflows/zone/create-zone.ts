/**
 * CreateZone: creates a zone from its plan. Nothing changes before the plan is approved.
 *
 * 1. Check the AWS account and write access to the zone store. If the input asks for it, probe the zone proxy.
 * 2. Create the zone manifest, which then records every step. Undo: mark the zone destroyed.
 * 3. Create everything that needs no machine: network, roles, CAs, DNS. Undo: delete them in reverse order.
 * 4. Wait until the zone's domain is delegated, if it has a public one.
 * 5. Launch the machines and create what depends on them. Undo: delete them in reverse order.
 * 6. Run the health checks, apply the initial resources, and mark the zone active.
 * 7. Commit point, if the zone file asks for them: start the ZoneWatch workflow, and schedule the backups.
 * 8. In a large zone, join the remaining workers in batches. A failure undoes only the current batch.
 */
import { ApplicationFailure } from '@temporalio/workflow';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { dependenciesOf, requireOutput, type PlannedStep, type StepOutputs } from '../../domain/plan.ts';
import { manifestKey, type ResourceRef } from '../../domain/zone/state/zone-manifest.ts';
import { delegationRecord } from '../../domain/zone/dns/delegation.ts';
import type { DnsDelegationCheck, FinalZoneHealthCheck, ZonePlan } from '../../domain/plans/zone/create.ts';
import {
  MAX_INITIAL_WORKER_NODES,
  needsWorkerNodeBatches,
  WORKER_NODE_BATCH_SIZE,
  type RemainingWorkerNodeBatches,
} from '../../domain/plans/zone/waves.ts';
import type { Operation } from '../runtime/operation.ts';
import { storePlanAndReturnSummary, readPlanItem, readPlanSection, makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { continueAsNewIfHistoryIsLong, collapseFinishedSteps } from '../runtime/continue-as-new.ts';
import { applyPlan, type ApplyPlanOptions } from '../runtime/steps.ts';
import { EveryMachineMustJoin } from '../node/join/every-machine.ts';
import { MAX_HISTORY_EVENTS_BEFORE_JOIN } from '../node/join/join.ts';
import { joinWorkerNodes } from '../node/node-join.ts';
import { createManifestWriter, type ManifestWriter } from '../shared/zone-manifest.ts';
import { applyResources } from './apply-resources.ts';
import { applyBackupsChange } from '../shared/backup-settings.ts';
import type { CreateZoneResult } from '../../domain/operations/zone.ts';
import { probeZoneProxy } from '../shared/proxy-probe.ts';
import { poolWatchesOf } from '../../domain/plans/zone/watches.ts';

type Input = InputOf<'CreateZone'>;
type Plan = ZonePlan & { readonly later?: RemainingWorkerNodeBatches };

/** A large zone takes several runs. A run hands over either the outputs of its finished steps, or the active zone. */
type Checkpoint = { readonly made: readonly [string, ResourceRef][] } | { readonly active: ActiveZone };

interface ActiveZone {
  readonly result: CreateZoneResult;
  readonly hash: string;
  /** The number of batches in which the remaining worker nodes join. */
  readonly waves: number;
  /** The number of batches that have joined. */
  readonly done: number;
  /** The resources that those worker nodes need, by step. */
  readonly uses: Readonly<Record<string, ResourceRef>>;
}

export const createZone = (raw: unknown): Promise<CreateZoneResult> =>
  runOperation(operations.CreateZone, raw, {
    async plan(operation, input) {
      const plan = await planAndCheckAccount(operation, input);
      return { plan, hash: plan.hash, action: `create zone ${plan.domain}` };
    },

    async apply(operation: Operation<Checkpoint>, input, plan) {
      if (input.probeZoneProxy)
        await probeZoneProxy(operation, await readPlanSection(operation, 'CreateZone', 'probe'));
      const manifest = createManifestWriter(operation, input, []);
      await manifest.open();
      return buildZone(operation, input, plan, manifest, new Map());
    },

    async resume(operation, input, checkpoint) {
      if ('active' in checkpoint) return joinRemainingWorkerNodes(operation, input, checkpoint.active);
      const finished = new Map(checkpoint.made);
      const manifest = createManifestWriter(operation, input, [...finished.keys()]);
      return buildZone(operation, input, await planAndCheckAccount(operation, input), manifest, finished);
    },
  });

/** The checks come before the approval, so that the user is not asked about a plan that cannot run. */
async function planAndCheckAccount(operation: Operation, input: Input): Promise<Plan> {
  const plan = needsWorkerNodeBatches(input.spec)
    ? await storePlanAndReturnSummary(operation, 'CreateZone', input)
    : await makePlan(operation, 'CreateZone', input);
  await refuseOtherAccount(operation, plan);
  await mustBeWritable(operation, plan);
  return plan;
}

async function buildZone(
  operation: Operation<Checkpoint>,
  input: Input,
  plan: Plan,
  manifest: ManifestWriter,
  finished: StepOutputs,
): Promise<CreateZoneResult> {
  const { infrastructure, machines } = splitStepsAtFirstInstance(plan.steps);
  const options: ApplyPlanOptions = {
    ledger: manifest,
    continueAsNew: (outputs) => continueAsNewIfHistoryIsLong(operation, { made: [...outputs] }),
  };
  const baseRefs = await applyPlan(operation, infrastructure, { ...options, refs: finished });
  await waitForDelegation(operation, plan, baseRefs);
  const refs = await applyPlan(operation, machines, { ...options, refs: baseRefs });
  const answered = await checkZoneHealth(operation, plan, refs);
  await manifest.close('active');
  await startWatchesAndBackups(operation, input, plan);
  return joinRemainingWorkerNodes(operation, input, activeZoneOf(plan, refs, answered));
}

async function startWatchesAndBackups(operation: Operation, input: Input, plan: Plan): Promise<void> {
  const { zone } = plan;
  const { selfReplace, backups } = input.spec;
  if (selfReplace !== undefined) {
    const watched = { zone, selfReplace, approvedBy: input.actor };
    await operation.passCommitPoint(`${zone} is active`, () =>
      operation.mutateNonCancellable['zone.watched'](
        watched,
        'starting the zone watch (automatic machine replacement)',
      ),
    );
  }
  for (const { name, activity } of poolWatchesOf(input.spec))
    await operation.passCommitPoint(`${zone} is active`, () =>
      operation.mutateNonCancellable[activity]({ zone }, `starting the ${name}`),
    );
  if (backups !== undefined && input.deferBackups === undefined)
    await operation.passCommitPoint(`${zone} is active`, () =>
      applyBackupsChange(operation, plan, { after: backups }),
    );
}

async function joinRemainingWorkerNodes(
  operation: Operation<Checkpoint>,
  input: Input,
  active: ActiveZone,
): Promise<CreateZoneResult> {
  const place = { zone: active.result.zone, bucket: input.facts.bucket };
  const refs = new Map(Object.entries(active.uses));
  for (let done = active.done; done < active.waves; done++) {
    const joined = MAX_INITIAL_WORKER_NODES + done * WORKER_NODE_BATCH_SIZE;
    const progress = `${place.zone} is active with ${joined} workers ("zonewright zone update" adds the others)`;
    if (done === 0) operation.commit(progress);
    collapseFinishedSteps(operation, progress);
    const checkpoint = { active: { ...active, done } };
    await continueAsNewIfHistoryIsLong(operation, checkpoint, MAX_HISTORY_EVENTS_BEFORE_JOIN);
    const batch = await readPlanItem(operation, 'CreateZone', 'waves', done);
    const machines = batch.machines.map((machine) => ({ machine, hash: active.hash }));
    await joinWorkerNodes(new EveryMachineMustJoin(operation, place, { machines, steps: batch.steps, refs }));
  }
  return active.result;
}

function activeZoneOf(plan: Plan, refs: StepOutputs, answered: CreateZoneResult['answered']): ActiveZone {
  const { zone, domain, hash, later = { waves: 0, needs: [] } } = plan;
  const borders = publicAddresses(plan, refs);
  const result = { zone, domain, manifestKey: manifestKey(zone), borders, answered };
  const uses = Object.fromEntries([...refs].filter(([step]) => later.needs.includes(step)));
  return { result, hash, waves: later.waves, done: 0, uses };
}

const mustBeWritable = async (operation: Operation, { bucket, zone }: ZonePlan): Promise<void> => {
  const name = { bucket, key: manifestKey(zone), operation: operation.id };
  const summary = `checking write access to "${name.key}"`;
  await operation.asStep(
    'checks/manifest',
    () => operation.read['manifest.writable'](name, summary),
    summary,
  );
};

/** Throws if the worker's AWS credentials belong to a different account than the one that the zone was planned for. */
async function refuseOtherAccount(operation: Operation, plan: ZonePlan): Promise<void> {
  const summary = 'checking the AWS account';
  const { accountId } = await operation.asStep(
    'checks/account',
    () => operation.read['account.identity']({}, summary),
    summary,
  );
  if (accountId === plan.accountId) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot create zone ${plan.domain}: it is planned for account ${plan.accountId}, but the Temporal worker's AWS credentials belong to ${accountId}`,
    'CloudRefused',
  );
}

/**
 * Splits the plan in two. The zone's domain must resolve before any machine boots, so instances and all steps that
 * depend on them come second.
 */
function splitStepsAtFirstInstance(steps: readonly PlannedStep[]): {
  infrastructure: PlannedStep[];
  machines: PlannedStep[];
} {
  const late = new Set<string>(steps.filter(({ kind }) => kind === 'instance').map(({ step }) => step));
  for (let before = -1; before !== late.size;) {
    before = late.size;
    for (const step of steps)
      if (dependenciesOf(step).some((needed) => late.has(needed))) late.add(step.step);
  }
  return {
    infrastructure: steps.filter((step) => !late.has(step.step)),
    machines: steps.filter((step) => late.has(step.step)),
  };
}

const publicAddresses = ({ gates }: ZonePlan, refs: StepOutputs): string[] =>
  gates
    .flatMap((gate) =>
      gate.gate === 'health' ? (gate.unnamedAddresses ?? Object.values(gate.publicNames)) : [],
    )
    .map((step) => requireOutput(refs, step, 'publicIp'));

/** Waits until public DNS returns the zone's name servers. That can take days if the records are added by hand. */
async function waitForDelegation(operation: Operation, plan: ZonePlan, refs: StepOutputs): Promise<void> {
  for (const gate of plan.gates.filter((one): one is DnsDelegationCheck => one.gate === 'delegation')) {
    const nameServers = requireOutput(refs, gate.nameServersOf, 'nameServers');
    await operation.waitFor['dns.delegated'](
      { domain: gate.domain, nameServers },
      {
        ...(gate.byHand
          ? {
              what: `the DNS administrator of ${gate.parent} to add these records for ${gate.domain}`,
              toAdd: [delegationRecord(gate.domain, nameServers)],
            }
          : { what: `${gate.parent} to delegate ${gate.domain}` }),
        giveUpMs: 7 * DAY,
        progressMs: 15 * MINUTE,
      },
    );
  }
}

/**
 * Checks a new zone with real requests from inside it: etcd, API server, controllers, nodes, router, a test pod and its
 * DNS lookups. Applies the zone's initial resources before starting the test pod.
 */
async function checkZoneHealth(operation: Operation, plan: ZonePlan, refs: StepOutputs) {
  const { zone, hash, gates } = plan;
  const gate = gates.find((one): one is FinalZoneHealthCheck => one.gate === 'health');
  const members = gate?.etcdEndpoints.length ?? 1;
  const nodes = (gate?.nodes ?? []).map((step) => {
    const instanceId = requireOutput(refs, step);
    return { instanceId, node: nodeName({ instanceId, role: 'worker' }) };
  });
  const until = (what: string) => ({ what, zone });
  await operation.runConcurrently(
    () => operation.waitFor['etcd.health']({ members }, until('etcd to pass a write and read check')),
    () => operation.waitFor['apiserver.ready']({}, until('the API server to be ready')),
    () => operation.waitFor['components.ready']({}, until('controller-manager and scheduler')),
    () => operation.waitFor['discovery.loaded']({ revision: 0 }, until('the HAProxy router to answer')),
    ...nodes.map(
      (node) => () => operation.waitFor['node.ready'](node, until(`node ${node.node} to be ready`)),
    ),
  );
  // Apply the initial resources first, so that the test pod runs under the zone's own network policies.
  await applyResources(operation, plan, plan.resources ?? []);
  const names = Object.keys(gate?.publicNames ?? {});
  const probe = { name: `health-${hash.slice(0, 8)}`, names };
  const answered = await operation.waitFor['pod.answers'](probe, { what: 'a pod to answer', zone });
  await operation.mutate['pod.remove']({ name: probe.name }, 'deleting the test pod', zone);
  return answered;
}
