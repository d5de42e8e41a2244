/** Draws an application, its traffic and one change of it. Whether the change is good follows from how it is made. */
import { createHash } from 'node:crypto';
import { object } from '../services/manifest-fixtures.ts';
import { ingress } from './fixture.ts';
import { nginx } from './objects.ts';

const STRATEGIES = {
  Deployment: [
    {},
    { strategy: { type: 'Recreate' } },
    { strategy: { rollingUpdate: { maxSurge: '100%' } } },
    { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } },
  ],
  StatefulSet: [{}, { podManagementPolicy: 'Parallel' }],
};

/** Each changes `next`, and says what it did. `tier` is one of its tiers, and `caller` one that calls another, if any does. */
const GOOD = {
  'a new image': ({ tier }) => (tier.tag += '-2'),
  'new images everywhere': ({ next }) => next.tiers.map((one) => (one.tag += '-2')),
  'an image that listens late': ({ tier }) => (tier.tag = 'late-listener-2'),
  'a new setting': ({ tier }) => (tier.colour = 'green'),
  'a new port': ({ tier }) => Object.assign(tier, { port: 9090, targetPort: 9090 }),
  'a timeout of the route': ({ next }) => (next.annotations = { 'proxy-read-timeout': '30' }),
};
const BAD = {
  'pods that answer 500': ({ tier }) => (tier.tag = 'errors'),
  'pods that answer 500, among new images': ({ next, tier }) =>
    next.tiers.map((one) => (one.tag = one === tier ? 'errors' : `${one.tag}-2`)),
  'pods that hang': ({ tier }) => (tier.tag = 'hanging'),
  'a setting that names no Service': ({ caller }) => (caller.upstream = 'nowhere'),
  'a Service that selects no pod': ({ tier }) => (tier.selects = 'nothing'),
  'a Service with the wrong target port': ({ tier }) => (tier.targetPort = 9999),
  'a Service that is renamed, but not for its caller': ({ next, caller }) =>
    (next.tiers.find(({ name }) => name === caller.upstream).service = 'renamed'),
  'a route to the wrong Service': ({ next }) => (next.routedTo = 'files'),
  'a route with the wrong protocol': ({ next }) => (next.annotations = { 'backend-protocol': 'GRPC' }),
};

export function drawRelease(seed) {
  let draws = 0;
  const pick = (choices) =>
    choices[createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt32BE() % choices.length];
  const namespace = `drawn-${seed}`;
  const count = pick([1, 2, 3]);
  const names = ['front', 'middle', 'back'].slice(0, count).map((one) => `${one}-${seed}`);
  const tiers = names.map((name, at) => {
    const kind = pick(['Deployment', 'Deployment', 'StatefulSet']);
    return {
      name,
      kind,
      spec: { replicas: pick([1, 1, 2, 4]), ...pick(STRATEGIES[kind]) },
      hasProbe: pick([true, true, false]),
      upstream: names[at + 1],
      tag: 'good',
      colour: 'blue',
      port: 8080,
      targetPort: 8080,
    };
  });
  const isGood = pick([true, false]);
  const rate = pick([0, 0, 0.25, 1, 5, 20]);
  const changes = Object.entries(isGood ? GOOD : BAD).filter(
    ([, make]) => count > 1 || !/caller/.test(String(make)),
  );
  const [change, make] = pick(changes);
  const first = { namespace, tiers, routedTo: names[0] };
  const next = { namespace, tiers: structuredClone(tiers), routedTo: names[0] };
  const tier = pick(next.tiers);
  const caller = count > 1 && pick(next.tiers.slice(0, -1));
  make({ next, tier, caller });
  const hasFiles = next.routedTo === 'files';
  const shape = tiers.map(
    ({ kind, spec, hasProbe }) => `${kind} ${JSON.stringify(spec)}${hasProbe ? '' : ' without a probe'}`,
  );
  return {
    namespace,
    isGood,
    rate,
    title: `${seed}: ${change} (${/caller/.test(String(make)) ? caller.name : tier.name}), ${rate} requests a second, ${shape.join(' → ')}`,
    before: { objects: manifestsOf(first, hasFiles), answer: answerOf(first) },
    after: { objects: manifestsOf(next, hasFiles), answer: answerOf(next) },
  };
}

/** Each tier answers with its image, followed by the answer of the next. */
const answerOf = ({ tiers }) => tiers.map(({ name, tag }) => `${name}:${tag}`).join(' ');

function manifestsOf({ namespace, tiers, routedTo, annotations = {} }, hasFiles) {
  const files = {
    ...tiers[0],
    name: `files-${namespace}`,
    service: 'files',
    tag: 'no-pages',
    upstream: undefined,
  };
  return [
    ...[...tiers, ...(hasFiles ? [files] : [])].flatMap(objectsOf),
    ingress('site', [[`${namespace}.test`, '/', 'Prefix', routedTo]], nginx(annotations)),
  ];
}

function objectsOf({
  name,
  kind,
  spec,
  hasProbe,
  upstream,
  tag,
  colour,
  port,
  targetPort,
  selects = name,
  service = name,
}) {
  const setting = (key) => ({ name: key, valueFrom: { configMapKeyRef: { name, key } } });
  const container = {
    name: 'app',
    image: `${name}:${tag}`,
    ports: [{ containerPort: port }],
    env: [setting('COLOUR'), ...(upstream ? [setting('UPSTREAM')] : [])],
    ...(hasProbe && { readinessProbe: { httpGet: { path: '/healthz', port } } }),
  };
  // As in charts. Without it, a StatefulSet's pods keep their settings, and a client sees no change.
  const annotations = kind === 'StatefulSet' ? { 'checksum/config': `${colour}-${upstream}` } : undefined;
  const metadata = { labels: { app: name }, ...(annotations && { annotations }) };
  const template = { metadata, spec: { containers: [container] } };
  return [
    object(kind, name, { spec: { ...spec, selector: { matchLabels: { app: name } }, template } }, 'apps/v1'),
    object('Service', service, { spec: { selector: { app: selects }, ports: [{ port: 80, targetPort }] } }),
    object('ConfigMap', name, { data: { COLOUR: colour, ...(upstream && { UPSTREAM: upstream }) } }),
  ];
}
