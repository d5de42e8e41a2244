/**
 * The activities that the Temporal worker on a border serves, by release. A border runs the code of its image, which
 * can be years older than the control plane. test/domain/border-needs.test.ts compares this table with the real
 * workers.
 */
import { isOlderRelease } from '../../release.ts';

const names = (text: string): string[] => text.trim().split(/\s+/);

/**
 * Returns the four activity names (create, delete, describe, ready) of each resource kind in a space-separated list.
 */
export const activityNamesForResourceKinds = (kinds: string): string[] =>
  names(kinds).flatMap((kind) => ['create', 'delete', 'describe', 'ready'].map((verb) => `${kind}.${verb}`));

interface Change {
  readonly release: string;
  readonly added: readonly string[];
  readonly removed?: readonly string[];
}

/**
 * The border activities that each release added and removed, oldest first. A release that changes none needs no row.
 * Never edit the row of a published release.
 */
const CHANGES: readonly Change[] = [
  {
    release: '0.1.0',
    added: [
      ...activityNamesForResourceKinds(`discovery-member disruption-budget etcd-member etcd-voter node node-admission node-cordon
        node-out-of-service node-withdrawal service-definition service-generation service-shrink service-withdrawal`),
      ...names(`apiserver.ready components.ready discovery.loaded discovery.look etcd.admits etcd.health etcd.mark
        etcd.members etcd.prove etcd.releases etcd.remove etcd.restored etcd.snapshot node.drain node.empty node.look
        nodes.list pod.answers pod.remove service.announced service.drained service.grow service.healthy service.look
        service.projected service.running service.settle service.steady service.stop service.stopped service.thawed
        service.undefine service.unrouted`),
    ],
  },
  {
    release: '0.2.0',
    added: [
      ...activityNamesForResourceKinds('node-labels service-growth service-placement'),
      ...names(`cluster.made cluster.released cluster.watch etcd.answers etcd.spares node.labels nodes.look nodes.ready
        objects.apply objects.ready restored.add restored.forget service.gate service.instances service.reached
        services.look services.projected services.routed`),
    ],
    removed: names('etcd.members service.healthy service.projected service.running service.unrouted'),
  },
  {
    release: '0.3.0',
    added: [
      'apis.removed',
      'cluster.bootstrap',
      'etcd.defragment',
      'etcd.disarm',
      'etcd.usage',
      'objects.ofUsers',
      'objects.plan',
      'objects.restore',
      'pki.published',
      'pki.reissueTokens',
      'pki.resetClientCas',
      'pki.restartPods',
      'resources.apply',
      'resources.ready',
      'router.reconnect',
      'secrets.probe',
      'secrets.rewrite',
      'services.answer',
    ],
  },
  {
    release: '0.4.0',
    added: [
      ...activityNamesForResourceKinds('service-objects service-traffic'),
      ...names(
        'manifests.check manifests.checkPods manifests.settle service.retire service.shift service.watch',
      ),
      ...names('nodes.outdated workloads.healthy workloads.look'),
    ],
  },
  {
    release: '0.5.0',
    added: [
      ...activityNamesForResourceKinds('application-release'),
      ...names(`application.goBack application.handOver application.hooks application.plan application.ready
        application.settle application.shift application.start application.watch`),
      'demand.watch',
    ],
  },
  {
    release: '0.6.0',
    added: names(
      `application.claims application.routes application.shareTraffic application.watchWorkload
      deployments.restart ingress.preview`,
    ),
  },
  {
    release: '0.7.0',
    added: names(
      `application.lookUp application.undone application.withdraw routes.baseline routes.judge
      routes.recovered
      routes.watch`,
    ),
  },
];

/**
 * Returns the sorted activity names that a border of this release serves. An unknown newer release gets the latest
 * list.
 */
export function activitiesServedByBorder(release: string): string[] {
  const served = new Set<string>();
  for (const change of CHANGES.filter((each) => !isOlderRelease(release, each.release))) {
    for (const name of change.added) served.add(name);
    for (const name of change.removed ?? []) served.delete(name);
  }
  return [...served].toSorted();
}
