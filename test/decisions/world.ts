import { z } from 'zod';
import type { SweepScope } from '../../activities/cloud/aws/found.ts';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import type { BackupState } from '../../domain/etcd/catalogue.ts';
import { sha256Hex } from '../../domain/hash.ts';
import type { OperationType } from '../../domain/operations.ts';
import { resources, ZONE_KINDS, type Kind } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { Route53RecordSet } from '../../domain/zone/dns/environment-records.ts';

export type Ref = Readonly<Record<string, unknown>> & { readonly id: string };
export type Effected = Pick<HandlerInput, 'owner' | 'plan' | 'known'>;

interface Thing {
  readonly kind: Kind;
  readonly owner: Owner;
  readonly plan: Readonly<Record<string, unknown>>;
  readonly ref: Ref;
}

interface OperationRecord {
  readonly type: OperationType;
  readonly input: { readonly questionDeadlineMs: number };
}

/** Machines or volumes that etcd lies on. */
const DIRECTOR = /^machines\/director-\d+\/(instance|etcd-volume)$/;
/** What only machines of the zone can make and unmake. */
export const isInside = (kind: Kind): boolean => (ZONE_KINDS as readonly Kind[]).includes(kind);

/** What is said of a node or of a machine goes with it. */
const GOES_WITH: Partial<Record<Kind, readonly Kind[]>> = {
  node: ['node-cordon', 'node-labels', 'node-withdrawal', 'node-out-of-service', 'node-admission'],
  instance: ['instance-halt'],
};

/** What exists: things that steps made, and what the zone store says of them. */
export class World {
  things: readonly Thing[] = [];
  manifest: ZoneManifest | undefined;
  services: Readonly<Record<string, RecordedService>> = {};
  /** Instances that were switched off. */
  off: readonly string[] = [];
  /** Text of the plan that was made last. */
  plan = '';
  /** Services that were sent, by their hash. */
  sent: Readonly<Record<string, ServicesSpec>> = {};
  /** Texts that operations keep, by key. */
  pages: Readonly<Record<string, string>> = {};
  /** What became of the backups that there are. */
  backups: BackupState = 'proven';
  /** Zone that the names of the environment lead to, as its store says. */
  promoted: string | undefined;
  /** What stands in the hosted zone of the environment. */
  recordSets: readonly Route53RecordSet[] = [];
  /** The zone that this one takes the place of: both have the same store. */
  beside: World | undefined;
  /** What operations wrote about themselves at their end. */
  records: readonly OperationRecord[] = [];

  /** The same world, for an operation of its own. */
  copy(): World {
    return Object.assign(new World(), this);
  }

  /** Makes a thing once, however often it is asked for. */
  create(kind: Kind, { owner, plan }: Effected): Ref {
    const there = this.things.find((thing) => thing.kind === kind && isOf(thing.owner, owner));
    if (there) return there.ref;
    const thing = {
      kind,
      owner,
      plan: plan as Thing['plan'],
      ref: refOf(kind, owner, plan as Thing['plan']),
    };
    this.things = [...this.things, thing];
    return thing.ref;
  }

  /** Succeeds on nothing. */
  remove(kind: Kind, { owner, plan, known }: Effected): void {
    const going = this.things.filter(
      (thing) => thing.kind === kind && (isOf(thing.owner, owner) || thing.ref.id === known?.id),
    );
    const machines =
      kind === 'instance' ? going.map(({ ref }) => ref.id) : [(plan as Thing['plan'])['instanceId']];
    const stay = this.things.filter(
      (thing) =>
        !going.includes(thing) &&
        !going.some(({ ref }) => ref.id === (thing.plan['routeTableId'] ?? thing.plan['hostedZoneId'])) &&
        !(GOES_WITH[kind]?.includes(thing.kind) && machines.includes(thing.plan['instanceId'])),
    );
    // What is inside a zone lives on its directors.
    const isAlive = stay.some(({ owner }) => DIRECTOR.test(owner.step));
    this.things = isAlive ? stay : stay.filter((thing) => !isInside(thing.kind));
  }

  /** What a cloud can list of an operation or of a zone; records, and what is inside a zone, bear no tags. */
  left(scope: SweepScope): { kind: Kind; id: string; step: string }[] {
    const isMine = ({ operation, zone }: Owner) =>
      'operation' in scope ? operation === scope.operation : 'zone' in scope && zone === scope.zone;
    return this.things
      .filter(({ kind, owner }) => isMine(owner) && !isInside(kind) && kind !== 'environment-names')
      .map(({ kind, ref, owner }) => ({ kind, id: ref.id, step: owner.step }));
  }

  /** Id of what a step made. */
  idOf(step: string): string {
    const thing = this.things.find(({ owner }) => owner.step === step);
    if (thing === undefined) throw new Error(`Cannot name what "${step}" made: it made nothing`);
    return thing.ref.id;
  }

  /** Steps below a folder of which something exists. */
  stepsBelow(folder: string): string[] {
    const steps = this.things.map(({ owner }) => owner.step);
    return steps.filter((step) => step.startsWith(folder)).toSorted();
  }

  /** As EC2 says it. */
  stateOf(instanceId: string): 'running' | 'stopped' | 'terminated' {
    if (!this.things.some(({ ref }) => ref.id === instanceId)) return 'terminated';
    const isHalted = ({ kind, plan }: Thing) => kind === 'instance-halt' && plan['instanceId'] === instanceId;
    return this.off.includes(instanceId) || this.things.some(isHalted) ? 'stopped' : 'running';
  }

  /** Plans of what was made of a kind for a service, the oldest first. */
  of(kind: Kind, service: string): Thing['plan'][] {
    return this.things
      .filter((thing) => thing.kind === kind && thing.plan['service'] === service)
      .map(({ plan }) => plan);
  }

  /** Takes away what was made for a service; of one generation, everything. */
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

/** What identifies a thing, as its kind's schema has it; what the plan says already is so. */
function refOf(kind: Kind, { operation, step, incarnation }: Owner, plan: Thing['plan']): Ref {
  const hash = sha256Hex([operation, step, incarnation].join());
  const fields = Object.entries<z.ZodType>(resources[kind].ref.shape).map(([field, type]) => {
    const text = `${field}-of-${kind}-${hash.slice(0, 8)}`;
    return [
      field,
      plan[field] ?? (type instanceof z.ZodIPv4 ? '192.0.2.1' : type instanceof z.ZodArray ? [text] : text),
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
