/**
 * The activities that each operation needs the zone's borders to serve. They are checked before anything changes.
 * test/workflows/decisions/server.ts and test/domain/border-needs.test.ts compare this list with what the workflows schedule.
 */
import type { OperationType } from '../../operations.ts';
import { isOlderRelease } from '../../release.ts';
import { activityNamesForResourceKinds } from './border-activities.ts';
import { parseMachineName } from '../layout/machine-names.ts';
import type { MachineZonewrightVersion } from './releases.ts';

export interface BorderRequirements {
  /** The activities that the border must serve, not counting those that every release has. */
  readonly activities?: readonly string[];
  /** Activities that the operation tries, and skips if the border lacks them. */
  readonly optional?: readonly string[];
  /**
   * True if the operation changes the zone through the border, which must then check that the operation holds the lock.
   */
  readonly fenced?: true;
}

/**
 * The first release whose borders check the zone lock. Those of 0.1.0 look for the lease under another name and skip
 * it.
 */
const CHECKS_FENCE_SINCE = '0.2.0';

/** Called in the zone that a rollback would point DNS at. */
const CHECKING_HEALTH = ['etcd.answers', 'nodes.look', 'discovery.look'];
const REMOVING = ['etcd.spares', 'services.look', 'services.routed'];
/** Called only if the border names Deployments to restart. */
const DRAINING = ['deployments.restart'];
/** Called only once all borders run an image that supports `kubernetes.encryptSecrets`. */
const ENCRYPTING_SECRETS = ['secrets.probe', 'secrets.rewrite', 'etcd.usage', 'etcd.defragment'];
/** Called only in a zone that rotates or has rotated a key, which older borders cannot do. */
const ROTATING = ['pki.published', 'pki.reissueTokens', 'pki.resetClientCas', 'pki.restartPods'];
/** Without these activities, an update replaces one worker node at a time. */
const GUARDING_WAVES = ['nodes.outdated', 'workloads.healthy', 'workloads.look'];
const ROLLING = [
  ...activityNamesForResourceKinds('service-placement service-growth'),
  'service.gate',
  'service.reached',
  'service.instances',
];
/** Called only if the border says that it splits traffic. */
const SHIFTING = [
  ...activityNamesForResourceKinds('service-traffic'),
  'routes.baseline',
  'routes.judge',
  'routes.recovered',
  'routes.watch',
  'service.retire',
  'service.shift',
  'service.watch',
];
/** Called only for a service with `from`, which the border must say that it knows. */
const APPLYING_MANIFESTS = [
  ...activityNamesForResourceKinds('service-objects'),
  'manifests.check',
  'manifests.settle',
  ...activityNamesForResourceKinds('application-release'),
  'application.goBack',
  'application.handOver',
  'application.hooks',
  'application.plan',
  'application.ready',
  'application.claims',
  'application.routes',
  'application.settle',
  'application.shareTraffic',
  'application.shift',
  'application.start',
  'application.undone',
  'application.watch',
  'application.watchWorkload',
  'application.withdraw',
];

/**
 * What replacing a border needs: no required activities, because replacement is how old borders get upgraded.
 * `cluster.watch` is only called where it has already succeeded or where any answer will do, and `restored.*` run on the new border.
 */
const REPLACING_BORDER: BorderRequirements = {
  optional: ['cluster.watch', 'restored.add', 'restored.forget', 'router.reconnect'],
};

/** What each operation requires of a zone's borders. An operation that is not listed works with every release. */
export const BORDER_REQUIREMENTS: Readonly<Partial<Record<OperationType, BorderRequirements>>> = {
  // `resources.*` are optional: the plan uses them only if the border's image serves them.
  CreateZone: {
    fenced: true,
    activities: ['objects.apply', 'objects.ready'],
    optional: ['resources.apply', 'resources.ready'],
  },
  // Nothing is required, so even a zone with a dead border can be destroyed. `cluster.released` is only called for
  // resources that `cluster.made` has listed.
  DestroyZone: { optional: ['cluster.made', 'cluster.released'] },
  UpdateZone: {
    fenced: true,
    activities: [...REMOVING, ...activityNamesForResourceKinds('node-labels'), 'node.labels'],
    // `resources.*` are called only after the borders have an image that serves them.
    optional: [
      ...ENCRYPTING_SECRETS,
      ...DRAINING,
      ...GUARDING_WAVES,
      'resources.apply',
      'resources.ready',
      ...(REPLACING_BORDER.optional ?? []),
    ],
  },
  // An upgrade lists the old zone's volumes, and checks its health before a rollback. Other calls go to the new zone.
  UpgradeZone: { optional: ['cluster.made', ...CHECKING_HEALTH, 'service.instances', 'services.look'] },
  PromoteZone: { optional: CHECKING_HEALTH },
  // A migration calls `cluster.bootstrap`, which installs cluster DNS, only after it has replaced the borders.
  MigrateZone: { optional: [...(REPLACING_BORDER.optional ?? []), 'cluster.bootstrap'] },
  MaintainEtcd: { fenced: true, activities: ['etcd.usage', 'etcd.defragment', 'etcd.disarm'] },
  RotateKeys: {
    fenced: true,
    activities: [...ENCRYPTING_SECRETS, ...ROTATING],
  },
  EtcdBackupRestore: { optional: ['etcd.usage'] },
  NodeJoin: { fenced: true },
  // `workloads.*` are called only for the pool watch, which needs a newer border.
  NodeRemove: {
    fenced: true,
    activities: REMOVING,
    optional: [...DRAINING, 'router.reconnect', 'workloads.healthy', 'workloads.look'],
  },
  NodeReplace: {
    fenced: true,
    activities: [...REMOVING, 'cluster.watch'],
    optional: [...DRAINING, 'restored.add', 'restored.forget'],
  },
  LabelNode: { fenced: true, activities: [...activityNamesForResourceKinds('node-labels'), 'node.labels'] },
  RollingServiceUpdate: { fenced: true, activities: ROLLING, optional: [...SHIFTING, ...APPLYING_MANIFESTS] },
  ApplyServices: {
    fenced: true,
    activities: [...ROLLING, 'services.look'],
    optional: [...SHIFTING, ...APPLYING_MANIFESTS],
  },
  // These calls go to the new zone, whose image the plan checks.
  RecoverZone: { optional: ['services.answer', 'services.routed', 'cluster.made'] },
  RestoreObjects: { fenced: true, activities: ['objects.plan', 'objects.restore'] },
  EtcdRestore: {
    fenced: true,
    activities: [
      'etcd.answers',
      'etcd.spares',
      'nodes.ready',
      'restored.add',
      'restored.forget',
      'services.look',
      'services.projected',
    ],
    optional: [...ENCRYPTING_SECRETS, ...ROTATING, 'services.routed', 'service-traffic.create'],
  },
};

/** An operation type, and the machine that the operation targets, if any. */
export interface OperationOnMachine {
  readonly type: OperationType;
  readonly machine?: string | undefined;
}

export function borderRequirementsOf({ type, machine = '' }: OperationOnMachine): BorderRequirements {
  if (type === 'NodeReplace' && parseMachineName(machine)?.role === 'border') return REPLACING_BORDER;
  return BORDER_REQUIREMENTS[type] ?? {};
}

/** Returns the CLI command that upgrades a zone's borders to this release. */
export const zoneMigrationCommandLine = (zone: string): string => `zonewright migrate ${zone}`;

/** Returns why a border is too old for an operation's requirements, or `undefined` if it meets them. */
export function whyBorderIsTooOld(
  border: MachineZonewrightVersion,
  { activities = [], fenced }: BorderRequirements,
): string | undefined {
  const missing = activities.filter((name) => border.activities?.includes(name) !== true);
  if (missing.length > 0) {
    const more = missing.length > 3 ? ` and ${missing.length - 3} more` : '';
    return `lacks the activities ${missing.slice(0, 3).join(', ')}${more}`;
  }
  return fenced && isOlderRelease(border.release, CHECKS_FENCE_SINCE)
    ? 'does not check which operation holds the zone lock'
    : undefined;
}

/** The operations on an existing zone that this border is too old for. */
export function operationsUnsupportedByBorder(border: MachineZonewrightVersion): string[] {
  return Object.entries(BORDER_REQUIREMENTS).flatMap(([type, needs]) =>
    type === 'CreateZone' || whyBorderIsTooOld(border, needs) === undefined ? [] : [type],
  );
}
