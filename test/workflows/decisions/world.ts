import { z } from 'zod';
import type { SweepScope } from '../../../activities/cloud/aws/found.ts';
import type { HandlerInput } from '../../../activities/runtime/handler-types.ts';
import type { BackupState } from '../../../domain/etcd/catalogue.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import type { OperationType } from '../../../domain/operations.ts';
import { resources, KINDS_HANDLED_ON_BORDER, type Kind } from '../../../domain/resources/index.ts';
import type { Owner } from '../../../domain/resources/resource.ts';
import type { ServicesSpec } from '../../../domain/services/spec/spec.ts';
import type { RecordedService } from '../../../domain/services/state/record.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import type { Route53RecordSet } from '../../../domain/zone/dns/environment-records.ts';

export type Ref = Readonly<Record<string, unknown>> & { readonly id: string };
export type HandlerArguments = Pick<HandlerInput, 'owner' | 'plan' | 'known'>;

interface Resource {
  readonly kind: Kind;
  readonly owner: Owner;
  readonly plan: Readonly<Record<string, unknown>>;
  readonly ref: Ref;
}

interface OperationRecord {
  readonly type: OperationType;
  readonly input: { readonly questionDeadlineMs: number };
}

/** Steps of the instances and volumes that hold etcd's data. */
const DIRECTOR = /^machines\/director-\d+\/(instance|etcd-volume)$/;
/** True for in-cluster kinds, which only the zone's own Temporal worker can create and delete. */
export const isInCluster = (kind: Kind): boolean =>
  (KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind);

/** In-cluster resources exist only as long as a director does. */
export const surviving = (things: readonly Resource[]): readonly Resource[] =>
  things.some(({ owner }) => DIRECTOR.test(owner.step))
    ? things
    : things.filter(({ kind }) => !isInCluster(kind));

/** Kinds that disappear together with their node or instance. */
const DELETED_WITH: Partial<Record<Kind, readonly Kind[]>> = {
  node: ['node-cordon', 'node-labels', 'node-withdrawal', 'node-out-of-service', 'node-admission'],
  instance: ['instance-halt'],
};

/** The simulated state: the resources that steps have created, and the contents of the zone store. */
export class World {
  /** What the zone lock says about scale-ups beside the operation. */
  readonly scaleUps = { areAllowed: false, wereAllowed: false, haveRun: false };
  things: readonly Resource[] = [];
  manifest: ZoneManifest | undefined;
  services: Readonly<Record<string, RecordedService>> = {};
  /** Ids of stopped instances. */
  off: readonly string[] = [];
  /** Ids of instances that were terminated without the deletion of their resource. */
  terminated: readonly string[] = [];
  /** The text of the most recent plan. */
  plan = '';
  /** The operation that made that plan. */
  plannedBy = '';
  /** Uploaded services files, by digest. */
  sent: Readonly<Record<string, ServicesSpec>> = {};
  /** Pages of text that operations have stored, by key. */
  pages: Readonly<Record<string, string>> = {};
  /** The nodes of a NodeRoll that are left, and how many are done. */
  roll: {
    readonly pending: readonly string[];
    readonly rolled: number;
    readonly skipped: readonly string[];
  } = {
    pending: ['w1', 'w2'],
    rolled: 0,
    skipped: [],
  };
  /** The state of every backup. */
  backups: BackupState = 'proven';
  /** The promoted zone according to the zone store. */
  promoted: string | undefined;
  /** The records in the environment's hosted zone. */
  recordSets: readonly Route53RecordSet[] = [];
  /** The zone that this one replaces. Both share a zone store. */
  beside: World | undefined;
  /** The zone that a child operation created. */
  successor: World | undefined;
  /** The records that operations wrote when they ended. */
  records: readonly OperationRecord[] = [];

  copy(): World {
    return Object.assign(new World(), this);
  }

  /** Creates a resource. Idempotent. */
  create(kind: Kind, { owner, plan }: HandlerArguments): Ref {
    const existing = this.things.find((thing) => thing.kind === kind && isOf(thing.owner, owner));
    if (existing) return existing.ref;
    const thing = {
      kind,
      owner,
      plan: plan as Resource['plan'],
      ref: refOf(kind, owner, plan as Resource['plan']),
    };
    this.things = [...this.things, thing];
    return thing.ref;
  }

  /** Deletes a resource. Succeeds if it does not exist. */
  remove(kind: Kind, { owner, plan, known }: HandlerArguments): void {
    const deleted = this.things.filter(
      (thing) => thing.kind === kind && (isOf(thing.owner, owner) || thing.ref.id === known?.id),
    );
    const machines =
      kind === 'instance' ? deleted.map(({ ref }) => ref.id) : [(plan as Resource['plan'])['instanceId']];
    const stay = this.things.filter(
      (thing) =>
        !deleted.includes(thing) &&
        !deleted.some(({ ref }) => ref.id === (thing.plan['routeTableId'] ?? thing.plan['hostedZoneId'])) &&
        !(DELETED_WITH[kind]?.includes(thing.kind) && machines.includes(thing.plan['instanceId'])),
    );
    this.things = surviving(stay);
  }

  /** The resources tagged for an operation or a zone. DNS records and in-cluster resources have no tags. */
  left(scope: SweepScope): { kind: Kind; id: string; step: string }[] {
    const isMine = ({ operation, zone }: Owner) =>
      'operation' in scope ? operation === scope.operation : 'zone' in scope && zone === scope.zone;
    // Backups outlive their zone.
    return this.things
      .filter(({ kind }) => kind !== 'etcd-backup' || 'operation' in scope)
      .filter(({ kind, owner }) => isMine(owner) && !isInCluster(kind) && kind !== 'environment-names')
      .map(({ kind, ref, owner }) => ({ kind, id: ref.id, step: owner.step }));
  }

  /** The id of the resource that a step created. */
  idOf(step: string): string {
    const thing = this.things.find(({ owner }) => owner.step === step);
    if (thing === undefined) throw new Error(`Step "${step}" has created no resource`);
    return thing.ref.id;
  }

  /** The steps under a prefix that have a resource. */
  stepsBelow(folder: string): string[] {
    const steps = this.things.map(({ owner }) => owner.step);
    return steps.filter((step) => step.startsWith(folder)).toSorted();
  }

  /** The state that EC2 would report. */
  stateOf(instanceId: string): 'running' | 'stopped' | 'terminated' {
    const exists = this.things.some(({ ref }) => ref.id === instanceId);
    if (!exists || this.terminated.includes(instanceId)) return 'terminated';
    const isHalted = ({ kind, plan }: Resource) =>
      kind === 'instance-halt' && plan['instanceId'] === instanceId;
    return this.off.includes(instanceId) || this.things.some(isHalted) ? 'stopped' : 'running';
  }

  /** The plans of a service's resources of one kind, oldest first. */
  of(kind: Kind, service: string): Resource['plan'][] {
    return this.things
      .filter((thing) => thing.kind === kind && thing.plan['service'] === service)
      .map(({ plan }) => plan);
  }

  /** Deletes a service's resources of one kind, or all resources of one generation. */
  forget(kind: Kind | undefined, service: string, generation?: number): void {
    this.things = this.things.filter(
      (thing) =>
        thing.plan['service'] !== service ||
        (kind !== undefined && thing.kind !== kind) ||
        thing.plan['generation'] !== generation,
    );
  }
}

const isOf = (one: Owner, other: Owner): boolean =>
  one.operation === other.operation && one.step === other.step && one.incarnation === other.incarnation;

/** Builds a ref that fits the kind's schema, taking values from the plan if it has them. */
function refOf(kind: Kind, { operation, step, incarnation }: Owner, plan: Resource['plan']): Ref {
  const hash = sha256Hex([operation, step, incarnation].join());
  // Each border has its own Elastic IP.
  const address = `192.0.2.${1 + Number(/border-(\d)$/.exec(step)?.[1] ?? 0)}`;
  const fields = Object.entries<z.ZodType>(resources[kind].ref.shape).map(([field, type]) => {
    if (field === 'successors') return [field, undefined];
    const text = `${field}-of-${kind}-${hash.slice(0, 8)}`;
    return [
      field,
      plan[field] ?? (type instanceof z.ZodIPv4 ? address : type instanceof z.ZodArray ? [text] : text),
    ];
  });
  const id =
    kind === 'host'
      ? plan['id']
      : kind === 'instance'
        ? `i-${hash.slice(0, 17)}`
        : `${step}/${hash.slice(0, 8)}`;
  return resources[kind].ref.parse({ ...Object.fromEntries(fields), id }) as Ref;
}
