import { ApplicationFailure, patched } from '@temporalio/workflow';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { dependenciesOf, mustRef, type PlannedStep, type Refs } from '../../domain/plan.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { manifestKey, type PartRef } from '../../domain/zone/state/manifest.ts';
import { delegationRecord } from '../../domain/zone/dns/delegation.ts';
import type { DelegationGate, HealthGate, ZonePlan } from '../../domain/zone/operations/create.ts';
import { FIRST_WORKERS, hasWaves, WAVE, type Later } from '../../domain/zone/operations/waves.ts';
import { approve } from '../runtime/approval.ts';
import type { Operation } from '../runtime/operation.ts';
import { outlined, partAt, planned } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { goOn, sumUp } from '../runtime/continue-as-new.ts';
import { applyPlan } from '../runtime/steps.ts';
import { BEFORE_WAVE, joinWave } from '../manifest/joins.ts';
import { manifestWriter } from '../manifest/manifest.ts';

export interface CreateZoneResult {
  readonly zone: string;
  readonly domain: string;
  readonly manifestKey: string;
  /** Elastic IPs of the borders. */
  readonly borders: readonly string[];
  /** What a pod answered at the end: the proof. */
  readonly answered: { readonly pod: string; readonly node: string; readonly address: string };
}

type Input = InputOf<'CreateZone'>;

/** A zone that is active, and how far the workers are that join it then. */
interface Active {
  readonly result: CreateZoneResult;
  readonly hash: string;
  readonly waves: number;
  readonly done: number;
  readonly uses: Readonly<Record<string, PartRef>>;
}

/** Creates a zone from its plan. Nothing changes before the plan is approved; the manifest grows with the work. */
export const createZone = (raw: unknown): Promise<CreateZoneResult> =>
  runOperation(operations.CreateZone, raw, async (operation, input) => {
    const left = operation.left as { readonly active?: Active } | undefined;
    const active = left?.active ?? (await makeActive(operation, input));
    const { result, hash, waves, done, uses } = active;
    const place = { zone: result.zone, bucket: input.facts.bucket };
    for (let at = done; at < waves; at++) {
      const workers = `${FIRST_WORKERS + at * WAVE} workers ("zonewright zone update" adds the others)`;
      const stays = `${place.zone} is active with ${workers}`;
      if (at === 0) operation.keep(stays);
      sumUp(operation, stays);
      await goOn(operation, { active: { ...active, done: at } }, BEFORE_WAVE);
      const wave = await partAt(operation, 'CreateZone', 'waves', at);
      await joinWave(operation, place, { ...wave, hash }, new Map(Object.entries(uses)));
    }
    return result;
  });

async function makeActive(operation: Operation, input: Input): Promise<Active> {
  const plan: ZonePlan & { readonly later?: Later } = hasWaves(input.spec)
    ? await outlined(operation, 'CreateZone', input)
    : await planned(operation, 'CreateZone', input);
  const { zone, domain, hash, later = { waves: 0, needs: [] } } = plan;
  // Nobody is asked to approve what cannot be.
  await refuseOtherAccount(operation, plan);
  if (patched(WRITES_FIRST)) await mustBeWritable(operation, plan);
  await approve(operation, hash, `create zone ${domain}`);
  const manifest = manifestWriter(operation, input);
  await manifest.open();
  const { ground, machines } = stages(plan.steps);
  const below = await applyPlan(operation, ground, { ledger: manifest, inRuns: true });
  await delegated(operation, plan, below);
  const refs = await applyPlan(operation, machines, { refs: below, ledger: manifest, inRuns: true });
  const answered = await deepHealth(operation, plan, refs);
  await manifest.close('active');
  const { selfReplace } = input.spec;
  if (selfReplace !== undefined) {
    const watched = { zone, selfReplace, approvedBy: input.actor };
    await operation.pastReturn(`${zone} is active`, () =>
      operation.mustAct('zone.watched', watched, 'beginning its watch'),
    );
  }
  const borders = publicAddresses(plan, refs);
  const result = { zone, domain, manifestKey: manifestKey(zone), borders, answered };
  const uses = Object.fromEntries([...refs].filter(([step]) => later.needs.includes(step)));
  return { result, hash, waves: later.waves, done: 0, uses };
}

/** Creations that began before learn it when they begin the manifest. */
const WRITES_FIRST = 'create-looks-whether-it-may-write';

const mustBeWritable = async (operation: Operation, { bucket, zone }: ZonePlan): Promise<void> => {
  const name = { bucket, key: manifestKey(zone) };
  const summary = `looking whether "${name.key}" can be written`;
  await operation.asStep(
    'checks/manifest',
    () => operation.look('manifest.writable', name, summary),
    summary,
  );
};

/** Credentials that moved to another account since the plan was made would build the zone there. */
async function refuseOtherAccount(operation: Operation, plan: ZonePlan): Promise<void> {
  const summary = 'looking whose account this is';
  const { accountId } = await operation.asStep(
    'checks/account',
    () => operation.look('account.identity', {}, summary),
    summary,
  );
  if (accountId === plan.accountId) return;
  throw ApplicationFailure.nonRetryable(
    `Cannot create zone ${plan.domain}: it is planned for account ${plan.accountId}, the worker's credentials are of ${accountId}`,
    'CloudRefused',
  );
}

/**
 * The zone's name must resolve before anything boots in it, so machines and what needs them come second. Which those
 * are follows from the plan.
 */
export function stages(steps: readonly PlannedStep[]): { ground: PlannedStep[]; machines: PlannedStep[] } {
  const late = new Set<string>(steps.filter(({ kind }) => kind === 'instance').map(({ step }) => step));
  for (let before = -1; before !== late.size;) {
    before = late.size;
    for (const step of steps)
      if (dependenciesOf(step).some((needed) => late.has(needed))) late.add(step.step);
  }
  return {
    ground: steps.filter((step) => !late.has(step.step)),
    machines: steps.filter((step) => late.has(step.step)),
  };
}

const publicAddresses = ({ gates }: ZonePlan, refs: Refs): string[] =>
  gates
    .flatMap((gate) => (gate.gate === 'health' ? Object.values(gate.publicNames) : []))
    .map((step) => mustRef(refs, step, 'publicIp'));

/** Waits until the world finds the zone's name servers; days, if a person has to add the records. */
async function delegated(operation: Operation, plan: ZonePlan, refs: Refs): Promise<void> {
  for (const gate of plan.gates.filter((one): one is DelegationGate => one.gate === 'delegation')) {
    const nameServers = mustRef(refs, gate.nameServersOf, 'nameServers');
    await operation.waitFor(
      'dns.delegated',
      { domain: gate.domain, nameServers },
      {
        ...(gate.byHand
          ? {
              what: `whoever keeps the records of ${gate.parent} to add these of ${gate.domain}`,
              toAdd: [delegationRecord(gate.domain, nameServers)],
            }
          : { what: `${gate.parent} to delegate ${gate.domain}` }),
        giveUpMs: 7 * DAY,
        progressMs: 15 * MINUTE,
      },
    );
  }
}

/** Real requests, from inside the zone: etcd, API server, controllers, nodes, the router, and a pod that answers and finds names. */
async function deepHealth(operation: Operation, plan: ZonePlan, refs: Refs) {
  const { zone, hash, gates } = plan;
  const gate = gates.find((one): one is HealthGate => one.gate === 'health');
  const members = gate?.etcdEndpoints.length ?? 1;
  const nodes = (gate?.nodes ?? []).map((step) => {
    const instanceId = mustRef(refs, step);
    return { instanceId, node: nodeName({ instanceId, role: 'worker' }) };
  });
  const until = (what: string) => ({ what, zone });
  await operation.together(
    () => operation.waitFor('etcd.health', { members }, until('etcd to take and give back a value')),
    () => operation.waitFor('apiserver.ready', {}, until('the API server to be ready')),
    () => operation.waitFor('components.ready', {}, until('controller-manager and scheduler')),
    () => operation.waitFor('discovery.loaded', { revision: 0 }, until('the router to answer')),
    ...nodes.map(
      (node) => () => operation.waitFor('node.ready', node, until(`node ${node.node} to be ready`)),
    ),
  );
  // First, so that a pod answers under the zone's own network policies.
  await applyInitialResources(operation, plan);
  const names = Object.keys(gate?.publicNames ?? {});
  const probe = { name: `health-${hash.slice(0, 8)}`, names };
  const answered = await operation.waitFor('pod.answers', probe, { what: 'a pod to answer', zone });
  await operation.act('pod.remove', { name: probe.name }, 'removing the pod that answered', zone);
  return answered;
}

/** Applies what a zone begins with, in the order of its file, and waits until each part of it is ready. */
async function applyInitialResources(operation: Operation, plan: ZonePlan): Promise<void> {
  const { zone, bucket, resources = [] } = plan;
  for (const { name, digest, stages } of resources) {
    const until = { what: `${name} to be ready`, giveUpMs: 20 * MINUTE, progressMs: 5 * MINUTE, zone };
    const byReference = async (count: number) => {
      for (let stage = 0; stage < count; stage++) {
        const ref = { bucket, digest, stage };
        const { awaited } = await operation.act('resources.apply', ref, `applying ${name}`, zone);
        if (awaited > 0) await operation.waitFor('resources.ready', ref, until);
      }
    };
    // For a border of 0.2.0, and in the histories of that release: the objects travel in payloads.
    const inline = async () => {
      const objects = await applied(operation, { zone, bucket, name, digest });
      if (objects.length > 0) await operation.waitFor('objects.ready', { objects }, until);
    };
    const body = stages === undefined ? inline : () => byReference(stages);
    await operation.asStep(`resources/${name}`, body, `applying ${name}`);
  }
}

/** Returns what takes a while to be ready. */
async function applied(
  operation: Operation,
  { zone, bucket, name, digest }: { zone: string; bucket: string; name: string; digest: string },
): Promise<ObjectRef[]> {
  const awaited: ObjectRef[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const page: { namespace: string; objects: readonly string[]; next?: number } = await operation.look(
      'resources.page',
      { bucket, digest, from },
      `reading ${name}`,
    );
    const { next, ...objects } = page;
    awaited.push(...(await operation.act('objects.apply', objects, `applying ${name}`, zone)));
    from = next;
  }
  return awaited;
}
