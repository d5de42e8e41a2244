/** Describes a zone's internal state, which AWS does not show, so that runs can be compared. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withAws } from '../../../connections/aws.ts';
import { listObjects, readDocument } from '../../../connections/zone-store.ts';
import { readZoneManifest } from '../../../planning/zones/zone-manifests.ts';
import { servicesRecordKey, servicesRecordSchema } from '../../../domain/services/state/record.ts';
import { inside, kubectl, machinesOf, type Machine } from '../../system/machines.ts';
import { until } from '../../waiting.ts';
import { maskRunSpecific, type EndState } from './end-state.ts';
import { discoveryKeys, ETCDCTL } from './discovery-keys.ts';
import type { Laboratory } from './laboratory.ts';
import type { Ended } from './run.ts';

type Fields = Readonly<Record<string, unknown>>;

interface KubernetesObject {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly labels?: Fields;
    readonly annotations?: Fields;
    readonly deletionTimestamp?: string;
  };
  readonly spec?: Fields;
  readonly status?: Fields & {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** The fields that are compared for each kind of object. The others are run-specific or derived from these. */
const COMPARED_FIELDS: Readonly<Record<string, (object: KubernetesObject) => Fields>> = {
  Node: ({ spec = {}, ...node }) => ({
    ready: condition(node, 'Ready'),
    cordoned: spec['unschedulable'] ?? false,
    taints: spec['taints'] ?? [],
    podCidr: spec['podCIDR'],
  }),
  Pod: (pod) => ({ ready: condition(pod, 'Ready'), serving: condition(pod, 'zonewright.dev/serving') }),
  StatefulSet: ({ spec = {}, status = {} }) => ({
    ordinals: spec['ordinals'],
    replicas: spec['replicas'],
    ready: status['readyReplicas'] ?? 0,
  }),
  PodDisruptionBudget: ({ spec = {} }) => ({ minAvailable: spec['minAvailable'] }),
  Service: ({ spec = {} }) => ({ ports: spec['ports'] }),
};

/**
 * Returns one line for each item that operations change in a zone: nodes, the services' Kubernetes objects, etcd
 * members, discovery keys, manifest entries and zone store objects.
 *
 * @param own names that differ from run to run
 */
export async function zoneState(
  lab: Laboratory,
  zone: string,
  own: readonly string[] = [],
): Promise<EndState> {
  const machines = await machinesOf(zone);
  const anyOf = (role: string): Machine => {
    const [, machine] = [...machines].find(([name]) => name.startsWith(`${role}-`)) ?? [];
    if (machine === undefined) throw new Error(`Cannot inspect zone "${zone}": no ${role} is running`);
    return machine;
  };
  const border = anyOf('border');
  const lines = await Promise.all([
    objects(border),
    members(anyOf('director')),
    discoveryKeys(border),
    manifestEntries(lab, zone),
    keys(lab, zone),
  ]);
  return lines
    .flat()
    .map((line) => maskRunSpecific(line, own))
    .toSorted();
}

/** Waits for the old director after an undone restore. The undo starts it without waiting, as it may be broken. */
export async function waitForOldDirector(zone: string, ended: readonly Ended[]): Promise<void> {
  if (!ended.some(({ type, record }) => type === 'EtcdRestore' && record?.outcome !== 'done')) return;
  await until('the old director answers again', 180, async () => {
    const border = (await machinesOf(zone)).get('border-0');
    return border && (await kubectl(border, 'get', 'nodes'));
  });
}

/** How long Kubernetes may take to update the status of serving pods. */
const SETTLED_MS = 30_000;

async function objects(border: Machine): Promise<string[]> {
  const kinds = Object.keys(COMPARED_FIELDS).join(',').toLowerCase();
  const read = async (): Promise<readonly KubernetesObject[]> =>
    (JSON.parse(await kubectl(border, 'get', kinds, '-o', 'json')) as { items: KubernetesObject[] }).items;
  let items = await read();
  for (const end = Date.now() + SETTLED_MS; !isSettled(items) && Date.now() < end; items = await read())
    await sleep(200);
  return items.map((object) => {
    const { kind, metadata } = object;
    const { name, labels = {}, annotations = {}, deletionTimestamp } = metadata;
    const ours = Object.keys(annotations).filter((key) => key.includes('zonewright.dev/'));
    return JSON.stringify({
      kind,
      name: name.replace(/^i-[0-9a-f]+/, '<instance>'),
      labels: sorted(labels),
      ...(ours.length === 0 ? {} : { annotations: ours.toSorted() }),
      ...(deletionTimestamp === undefined ? {} : { leaving: true }),
      ...COMPARED_FIELDS[kind]?.(object),
    });
  });
}

/**
 * An operation ends once its pods serve or are being deleted. Kubernetes updates their readiness and the replica counts,
 * and removes deleted pods, a moment later.
 */
function isSettled(items: readonly KubernetesObject[]): boolean {
  const pods = items.filter(({ kind }) => kind === 'Pod');
  const isReady = (pod: KubernetesObject) => condition(pod, 'Ready') === 'True';
  const serves = (pod: KubernetesObject) =>
    condition(pod, 'ContainersReady') === 'True' && condition(pod, 'zonewright.dev/serving') === 'True';
  const counted = ({ metadata: { name }, status }: KubernetesObject) =>
    pods.filter((pod) => pod.metadata.name.startsWith(`${name}-`) && isReady(pod)).length ===
    (status?.['readyReplicas'] ?? 0);
  return (
    pods.every(({ metadata }) => metadata.deletionTimestamp === undefined) &&
    pods.filter(serves).every(isReady) &&
    items.filter(({ kind }) => kind === 'StatefulSet').every(counted)
  );
}

const condition = ({ status }: Pick<KubernetesObject, 'status'>, wanted: string): string | undefined =>
  status?.conditions?.find(({ type }) => type === wanted)?.status;

const sorted = (fields: Fields): Fields =>
  Object.fromEntries(
    Object.entries(fields)
      // Template hashes are run-specific, and a pod may run on any node of its group.
      .filter(([key]) => !key.endsWith('-hash') && !key.startsWith('topology.kubernetes.io/'))
      .toSorted(([a], [b]) => a.localeCompare(b)),
  );

async function members(director: Machine): Promise<string[]> {
  const pki = '/etc/etcd/pki';
  const access = [`--cacert=${pki}/ca.crt`, `--cert=${pki}/server.crt`, `--key=${pki}/server.key`];
  const answer = await inside(director, ...ETCDCTL, ...access, 'member', 'list');
  const { members: list } = JSON.parse(answer) as { members: { name?: string; isLearner?: boolean }[] };
  return list.map(
    ({ name = 'not started', isLearner = false }) => `etcd member ${name}${isLearner ? ', a learner' : ''}`,
  );
}

async function manifestEntries({ context }: Laboratory, zone: string): Promise<string[]> {
  const manifest = await withAws(context, (aws) => readZoneManifest(aws, context.store.bucket, zone));
  return [
    `manifest: ${manifest?.state}`,
    ...(manifest?.made ?? []).map(({ step, kind }) => `manifest: ${kind} ${step}`),
    ...Object.entries(manifest?.needs ?? {}).map(
      ([step, needs]) => `manifest: ${step} needs ${needs.join(', ')}`,
    ),
  ];
}

/** The part of a snapshot's key that identifies the activity attempt. */
const ATTEMPT = /\/\d+-\d+\/(?=snapshot)/;

/** Lists the zone's store keys. For the services record it lists the services, because an empty record is kept. */
const keys = ({ context }: Laboratory, zone: string): Promise<string[]> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const record = { bucket, key: servicesRecordKey(zone) };
    const objects = await listObjects(aws, bucket, `zones/${zone}/`);
    const recorded = await readDocument(aws, record, servicesRecordSchema, 'record');
    return [
      ...objects
        .filter(({ key }) => key !== record.key && !key.startsWith(`zones/${zone}/revisions/`))
        .map(({ key }) => `store: ${key.replace(ATTEMPT, '/<attempt>/')}`),
      ...Object.keys(recorded?.services ?? {}).map((service) => `recorded: ${service}`),
    ];
  });
