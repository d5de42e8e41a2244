/** Responses for an application whose Deployments have four pods, all of which their trials may replace. */
const nothing = () => undefined;

export const livePlanOf = ({ deployments }, change = {}, more = {}) => ({
  refusals: [],
  changes: [{ index: 0, action: 'update', label: 'StatefulSet shop/db', lines: [] }],
  deployments: deployments.map(({ service }) => ({
    service,
    method: 'trial',
    lines: [],
    hash: 'next',
    count: 4,
    formerCount: 4,
    trialSize: 4,
    maxUnavailable: 0,
    numbered: [],
    ...change,
  })),
  hooks: {
    before: { event: 'pre-upgrade', labels: ['Job shop/migrate'], stages: 1 },
    after: { event: 'post-upgrade', labels: ['Job shop/tidy'], stages: 1 },
  },
  deletions: [],
  kept: [],
  spared: [],
  stays: [],
  workloads: [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'db', label: 'StatefulSet shop/db' }],
  isUnfinished: false,
  notes: [],
  digest: 'live',
  ...more,
});

export const applicationResponses = {
  'application.plan': ({ request }) => livePlanOf(request),
  'application.hooks': () => [],
  'application.start': nothing,
  'application.ready': ({ sizes }) => sizes,
  'application.shift': ({ shifts }) => Object.fromEntries(shifts.map(({ service }) => [service, []])),
  'application.shareTraffic': nothing,
  'application.watch': ({ errors }) => (errors ? { requests: 42 } : {}),
  'application.watchWorkload': nothing,
  'application.withdraw': nothing,
  'application.undone': () => [],
  'routes.baseline': () => ({ clients: {}, answers: {} }),
  'routes.judge': () => ({ requests: 30, failed: 1, synthetic: 10, doubted: [], notes: [] }),
  'routes.recovered': () => true,
  'routes.watch': nothing,
  'application.goBack': nothing,
  'application.handOver': nothing,
  'application.settle': ({ release }, world) => {
    for (const { service } of release.deployments) world.forget('service-traffic', service);
    world.things = world.things.filter(({ kind }) => kind !== 'application-release');
  },
};
