/** Generates pools and workloads from a seed. */
import { createHash } from 'node:crypto';
import { pool, ZONE_LABEL } from '../domain/autoscaling-fixture.ts';
import { AVAILABILITY_ZONES } from './scheduled-cluster.ts';

const HOSTNAME = 'kubernetes.io/hostname';
const TAINT = { key: 'dedicated', value: 'batch', effect: 'NoSchedule' };

export function drawsOf(seed) {
  let turn = 0;
  const below = (limit) => createHash('sha256').update(`${seed} ${turn++}`).digest().readUInt32BE() % limit;
  const oneOf = (...choices) => choices[below(choices.length)];
  const some = (least, most, make) =>
    Array.from({ length: least + below(most - least + 1) }, (_, at) => make(at));
  return { below, oneOf, some };
}

const using = (cpu, more) => [{ name: 'app', image: 'app', resources: { requests: { cpu } }, ...more }];
const mounting = (claimName) => ({ volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }] });
const termOf = (app, topologyKey) => ({ topologyKey, labelSelector: { matchLabels: { app } } });
const requiring = (type, ...term) => ({
  affinity: { [type]: { requiredDuringSchedulingIgnoredDuringExecution: [termOf(...term)] } },
});

/** `nodes` lists the availability zone of each node that the pool has at first. */
const drawPool = ({ below, oneOf, some }, index) => {
  const availabilityZones = oneOf(AVAILABILITY_ZONES, AVAILABILITY_ZONES, ['a', 'b'], [oneOf('a', 'b', 'c')]);
  const nodes = some(index === 0 ? 1 : 0, 3, () => oneOf(...availabilityZones));
  const shape = {
    labels: { pool: `pool-${index}`, market: oneOf('spot', 'on-demand') },
    taints: index > 0 && below(4) === 0 ? [TAINT] : [],
    allocatable: { cpu: oneOf(2, 2, 4), memory: 2 ** 34, pods: 110 },
  };
  const bounds = { min: index === 0 ? 1 + below(3) : 0, max: oneOf(4, 12, 12) };
  return { ...pool(index, { ...bounds, availabilityZones }, shape), nodes };
};

function drawWorkload({ below, oneOf }, index) {
  const name = `app-${index}`;
  const other = `app-${below(index + 1)}`;
  const spread = (topologyKey, app = name) => ({
    ...termOf(app, topologyKey),
    maxSkew: oneOf(1, 1, 2),
    whenUnsatisfiable: 'DoNotSchedule',
    ...oneOf({}, {}, { minDomains: 3 }, { nodeTaintsPolicy: 'Honor' }, { nodeAffinityPolicy: 'Ignore' }),
  });
  const spreading = (...topologySpreadConstraints) => ({ topologySpreadConstraints });
  const cpu = oneOf('200m', '500m', '900m', '1500m');
  const relations = oneOf(
    {},
    spreading(spread(ZONE_LABEL)),
    spreading(spread(ZONE_LABEL)),
    spreading(spread(oneOf(HOSTNAME, 'market', 'rack'))),
    spreading(spread(ZONE_LABEL), spread(HOSTNAME)),
    spreading(spread(ZONE_LABEL, other)),
    requiring('podAntiAffinity', oneOf(name, other), oneOf(HOSTNAME, ZONE_LABEL)),
    requiring('podAffinity', oneOf(other, other, 'agent'), oneOf(HOSTNAME, ZONE_LABEL)),
    { containers: using(cpu, { ports: [{ containerPort: 80, hostPort: 80 }] }) },
  );
  const place = oneOf(
    {},
    {},
    {},
    { nodeSelector: oneOf({ pool: `pool-${below(3)}` }, { [ZONE_LABEL]: oneOf('a', 'b', 'c') }) },
    { tolerations: [TAINT] },
    mounting(`in-${oneOf('a', 'b', 'c')}`),
  );
  return { name, replicas: 1 + below(7), spec: { containers: using(cpu), ...relations, ...place } };
}

const drawHopeless = ({ below, oneOf }, index) => ({
  name: `hopeless-${index}`,
  kind: oneOf('Job', 'ReplicaSet'),
  replicas: 1 + below(3),
  spec: {
    containers: using(oneOf('200m', '1500m')),
    ...oneOf(
      mounting('missing'),
      mounting('unbindable'),
      mounting('unbindable'),
      requiring('podAffinity', 'absent', HOSTNAME),
      { containers: using('64') },
    ),
  },
});

export const drawCluster = (draws) => ({
  pools: draws.some(1, 3, (index) => drawPool(draws, index)),
  workloads: [
    ...draws.some(0, 2, (index) => drawHopeless(draws, index)),
    ...draws.some(2, 5, (index) => drawWorkload(draws, index)),
  ],
  daemon: draws.oneOf(undefined, { containers: using('100m'), tolerations: [{ operator: 'Exists' }] }),
});
