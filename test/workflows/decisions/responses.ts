import { storeKeyOfTextPage } from '../../../domain/store/operation-text.ts';
import { predictQuorumAfterChange } from '../../../domain/etcd/quorum.ts';
import { initialLockState } from '../../../domain/lock/leases.ts';
import { RESOURCE_KINDS_LISTABLE_BY_TAG, planAdoption } from '../../../domain/plans/zone/adopt.ts';
import { directorsWithCertificates } from '../../../domain/plans/zone/encrypt-secrets.ts';
import { assertZoneWipeable, planWipe } from '../../../domain/plans/zone/wipe.ts';
import type { Responses } from './response-types.ts';
import { backupResponses } from './backup-responses.ts';
import { nodeRollResponses } from './node-roll-responses.ts';
import { objectResponses } from './object-responses.ts';
import { planResponses } from './plan-responses.ts';
import { recoveryResponses } from './recovery-responses.ts';
import { serviceResponses } from './service-responses.ts';
import type { World } from './world.ts';
import { manifestOf, zoneStore } from './zone-store.ts';
import { etcdUsage } from '../../domain/etcd-usage-fixture.ts';
import { nextOpening, parseWindow } from '../../../domain/maintenance-window.ts';
import { assumptionsOfUpdate } from '../../../domain/plans/zone/update-assumptions.ts';
import { applicationResponses } from './application-responses.ts';

const nothing = (): undefined => undefined;
const NO_PODS = {
  cordoned: false,
  blocked: [],
  evict: [],
  lost: [],
  emptied: [],
  services: [],
  stay: [],
};

export const defaultResponses: Responses = {
  ...zoneStore,
  ...backupResponses,
  ...objectResponses,
  ...planResponses,
  ...recoveryResponses,
  ...serviceResponses,
  ...applicationResponses,
  ...nodeRollResponses,
  'records.complete': () => [],

  'account.identity': () => ({ accountId: '123456789012', arn: 'arn:aws:iam::123456789012:role/worker' }),
  'dns.leads': ({ domain }) => ({ nameServers: [`ns.${domain}`] }),
  'names.led': () => ({ names: [] }),
  'environment.note': ({ promoted }, world) => {
    world.promoted = promoted;
  },
  'dns.delegated': ({ nameServers }) => ({ parent: 'prod.example.com', nameServers: [...nameServers] }),

  'part.amend': ({ ref }) => ref,

  'image.find': nothing,
  'bake.profile': nothing,
  'bake.result': () => ({ ok: true, seconds: 60 }),

  'machines.watch': () => ({ active: true, machines: 1, off: [] }),
  'instance.state': ({ until }) => ({ state: until, code: '', reason: '' }),
  'instance.look': ({ instanceId }, world) => ({ state: world.stateOf(instanceId) }),
  'machine.report': () => ({ isReady: true }),
  'instances.reboot': nothing,
  'instances.off': ({ instanceIds }, world) => ({
    gone: instanceIds.filter((id) => world.stateOf(id) === 'terminated'),
    stopped: instanceIds.filter((id) => world.stateOf(id) === 'stopped'),
  }),
  'instance.switch-off': ({ instanceId }, world) => {
    world.off = [...world.off, instanceId];
  },
  'instance.switch-on': ({ instanceId }, world) => {
    world.off = world.off.filter((id) => id !== instanceId);
  },
  'cluster.watch': () => ({ layers: [], silent: {} }),
  'zone.watched': nothing,
  'zone.tagged': nothing,
  'zone.controllerTags': nothing,
  'automation.missing': () => [],
  'restores.open': () => false,
  'recovery.changedResources': () => [],
  'parts.drift': (_, world) => ({ compared: manifestOf(world).made.length, differences: [] }),

  'apiserver.ready': ({ address = 'localhost' }) => ({ server: `https://${address}:6443` }),
  'cluster.released': nothing,
  'cluster.made': () => ({ volumes: 0, loadBalancers: 0 }),
  'components.ready': () => ({ 'kube-scheduler': 'director-0', 'kube-controller-manager': 'director-0' }),
  'node.ready': ({ node = '', instanceId }) => ({ node, uid: `uid-of-${instanceId}` }),
  'node.look': ({ instanceId }) => ({ uid: `uid-of-${instanceId}`, ready: true, ...NO_PODS }),
  'node.labels': ({ keys }) => Object.fromEntries(keys.map((key) => [key, null])),
  'pools.belowMaximum': () => [],
  'services.withoutSurge': () => [],
  'deployments.restart': ({ deployments, at }) => ({ deployments, at }),
  'node.drain': () => ({ state: 'empty', ready: true, blocked: [] }),
  'node.empty': nothing,
  'node.targets': () => ({}),
  'nodes.list': () => [],
  'nodes.ready': nothing,
  'restored.add': nothing,
  'restored.forget': nothing,
  'window.opens': ({ window, nowMs }) => nextOpening(parseWindow(window), nowMs),
  'update.assumptions': ({ done }, world) =>
    assumptionsOfUpdate(manifestOf(world), JSON.parse(world.plan), done),
  'nodes.outdated': nothing,
  'workloads.look': () => ({ newestMs: 0, unhealthy: {}, unhealthyText: '' }),
  'workloads.healthy': nothing,
  'nodes.look': () => [],
  'pod.answers': ({ name, node = 'a node' }) => ({ pod: name, node, address: '10.64.0.2' }),
  'pod.remove': nothing,
  'objects.ready': ({ objects }) => ({ ready: objects.length }),
  'resources.apply': ({ stage }) => ({ awaited: stage % 2 }),
  'resources.ready': () => ({ ready: 1 }),
  'resources.lasting': () => [{ apiVersion: 'apps/v1', kind: 'Deployment', name: 'metrics' }],
  'discovery.loaded': () => ({ routers: ['border-0'], silent: [] }),
  'discovery.look': () => ({
    services: {},
    frozen: [],
    problems: [],
    routers: { 'border-0': { revision: 7, drained: 7, at: new Date().toISOString() } },
  }),

  'restore.check': nothing,
  'keys.ready': nothing,
  'etcd.answers': () => ({ revision: '1000' }),
  'etcd.health': ({ members = 1 }) => ({
    members: Array.from({ length: members }, (_, at) => ({ id: `${at}`, name: `${at}`, isLearner: false })),
  }),
  'etcd.admits': ({ name, peerUrl }) =>
    predictQuorumAfterChange([], { change: 'add-learner', name, peerUrl }),
  'etcd.releases': nothing,
  'etcd.spares': nothing,
  'etcd.usage': ({ cluster }) => etcdUsage([[9, 9]], cluster),
  'etcd.defragment': () => ({ sizeBytes: 2 ** 20, usedBytes: 2 ** 20, quotaBytes: 2 ** 31 }),
  'etcd.disarm': nothing,
  'etcd.remove': nothing,
  'router.reconnect': nothing,

  'pki.advance': () => ({}),
  'pki.deliver': nothing,
  'pki.published': nothing,
  'pki.restartPods': nothing,
  'pki.reissueTokens': nothing,
  'pki.resetClientCas': nothing,

  'secrets.switch': (_, world) =>
    directorsWithCertificates(manifestOf(world).made).map(({ machine }) => ({ machine, address: machine })),
  'secrets.probe': nothing,
  'secrets.rewrite': () => ({ rewritten: 0 }),

  'store.purge': () => ({ deleted: 0 }),
  'record.write': ({ operation, content }, world) => {
    world.records = [...world.records, content as World['records'][number]];
    return { key: `operations/${operation}/1.json` };
  },
  'page.write': (page, world) => {
    world.pages = { ...world.pages, [storeKeyOfTextPage(page)]: page.text };
  },
  'page.read': (page, world) => world.pages[storeKeyOfTextPage(page)] ?? '',
  'zone.lost': ({ zone, environment }, world) => {
    assertZoneWipeable(zone, world.manifest, undefined);
    return planWipe(zone, world.left({ zone, environment }));
  },
  'zone.found': ({ zone, environment, remove }, world) => {
    const listed = world
      .left({ zone, environment })
      .filter(({ kind }) => RESOURCE_KINDS_LISTABLE_BY_TAG.includes(kind));
    const found = { manifest: manifestOf(world), holding: initialLockState(zone), listed, watch: undefined };
    return planAdoption({ ...found, schedules: [] }, remove);
  },
  'schedule.migrate': () => undefined,
  'schedule.set': nothing,
  'schedules.remove': nothing,
  'retention.set': nothing,
  'zone.carryOver': nothing,
  'zone.spotWatched': () => undefined,
  'zone.poolsWatched': () => undefined,
  'instance.terminate': ({ instanceId }, world) => {
    world.terminated = [...world.terminated, instanceId];
  },
  'zone.revive': () => ({ watched: false, schedules: [] }),
  'zone.wiped': ({ zone, environment }, world) => {
    const left = world.left({ zone, environment }).map(({ id }) => id);
    world.things = world.things.filter(({ ref }) => !left.includes(ref.id));
  },
  'sweep.remove': ({ scope, only }, world) => {
    const all = world.left(scope).map(({ id }) => id);
    const left = all.filter((id) => only?.includes(id) ?? true);
    world.things = world.things.filter(({ ref }) => !left.includes(ref.id));
    return [];
  },
  sweep: ({ scope, kept = [], steps }, world) => ({
    left: world.left(scope).filter(({ id, step }) => !kept.includes(id) && (steps?.includes(step) ?? true)),
    againAfterMs: 60_000,
  }),
};
