/**
 * Gives generated Ingresses and requests to the router and to Traefik. Where they differ, Kubernetes' specification decides.
 * `ZONEWRIGHT_SEED` selects the first seed, and `ZONEWRIGHT_PARITY_RUNS` how many run.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { sha256Hex } from '../../domain/hash.ts';
import { skipWithout } from '../optional-tools.ts';
import { backend, Cluster, ingress, makeZone, startTraefik, TRAEFIK_PORT } from './fixture.ts';
import { inOwnNetwork } from './own-network.ts';
import { mirror } from './objects.ts';

const FIRST_SEED = Number(process.env['ZONEWRIGHT_SEED'] ?? 1);
const RUNS = Number(process.env['ZONEWRIGHT_PARITY_RUNS'] ?? 20);
const REQUESTS = 150;

const SERVICES = ['one', 'two', 'three', 'four', 'five'];
const RULE_HOSTS = ['a.test', 'b.test', 'x.a.test', 'y.x.a.test', '*.a.test', '*.x.a.test', undefined];
const REQUEST_HOSTS = [
  'a.test',
  'A.Test',
  'a.test:80',
  'b.test',
  'x.a.test',
  'z.a.test',
  'y.x.a.test',
  'z.x.a.test',
  'xa.test',
  'c.test',
];
const SEGMENTS = ['p', 'p', 'q', 'q', 'pq', 'P', 'p.q', 'p-q', 'p+q', '(p)', '~p', 'p,q'];

const elementsOf = (path) => path.split('/').filter(Boolean);

/** https://kubernetes.io/docs/concepts/services-networking/ingress/: the host is matched first, and then the longest path, with Exact first. */
function specified(rules, fallback, target) {
  const { hostname, pathname } = new URL(`http://${target}`);
  const matchesPath = ([, path, type]) =>
    type === 'Exact'
      ? path === pathname
      : elementsOf(path).every((one, at) => one === elementsOf(pathname)[at]);
  const lengthOf = ([, path, type]) => 2 * elementsOf(path).length + Number(type === 'Exact');
  const [best] = [hostname, hostname.replace(/^[^.]+/, '*'), undefined].flatMap((host) =>
    rules
      .filter((rule) => rule[0] === host && matchesPath(rule))
      .toSorted((a, b) => lengthOf(b) - lengthOf(a)),
  );
  return best?.[3] ?? fallback ?? 404;
}

function generate(seed) {
  let drawn = 0;
  const pick = (choices) =>
    choices[Number.parseInt(sha256Hex(`${seed} ${drawn++}`).slice(0, 8), 16) % choices.length];
  const path = () =>
    `${Array.from({ length: pick([0, 1, 1, 2]) }, () => `/${pick(SEGMENTS)}`).join('')}${pick(['', '', '/'])}` ||
    '/';
  const rule = () => [
    pick(RULE_HOSTS),
    path(),
    pick(['Exact', 'Prefix', 'Prefix', 'ImplementationSpecific']),
    pick(SERVICES),
    pick([80, 'http']),
  ];
  // The specification does not say which of two equal rules wins.
  const keyOf = ([host, written, type]) =>
    `${host} ${type === 'Exact' ? written : elementsOf(written).join(' ')}`;
  const rules = [
    ...new Map(Array.from({ length: pick([3, 8, 20]) }, rule).map((one) => [keyOf(one), one])).values(),
  ];
  const target = () =>
    `${pick(REQUEST_HOSTS)}${pick([path(), pick(rules)[1], pick(rules)[1] + path()]).replace('//', '/')}${pick(['', '', '?a=/p'])}`;
  return {
    rules,
    fallback: pick([undefined, undefined, 'five']),
    targets: Array.from({ length: REQUESTS }, target),
    groups: Map.groupBy(rules, () => pick(['a', 'b', 'c'])),
  };
}

inOwnNetwork(
  'the router agrees with Traefik, or with the specification',
  { file: import.meta.filename, count: RUNS + 1, skip: await skipWithout('traefik') },
  () => {
    let cluster, traefik;
    let agreed = 0;
    const untilBoth = (target, expected) =>
      Promise.all([cluster.until(target, expected), cluster.until(target, expected, { port: TRAEFIK_PORT })]);
    before(async () => {
      cluster = new Cluster(await makeZone());
      await cluster.zone.start();
      traefik = await startTraefik(cluster.zone);
      const all = [...SERVICES, 'marker'];
      await cluster.apply(
        'drawn',
        ...all.flatMap((name) => mirror(name)),
        ingress(
          'marker',
          all.map((name) => [`${name}.ready`, '/', 'Prefix', name]),
        ),
      );
      for (const name of all) await untilBoth(`${name}.ready`, name);
    });
    after(async () => {
      traefik.kill('SIGKILL');
      await cluster.zone.stop();
    });

    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++)
      test(`seed ${seed}`, async (t) => {
        const { rules, fallback, targets, groups } = generate(seed);
        const objects = [...groups].map(([name, some]) => ingress(name, some));
        if (fallback) objects.push(ingress('fallback', [], { defaultBackend: backend(fallback) }));
        t.after(() => Promise.all(objects.map((one) => cluster.remove('drawn', one))));
        // It is written last, and Traefik prefers the longest rule.
        const marker = `/${'m'.repeat(200)}/${seed}`;
        await cluster.apply(
          'drawn',
          ...objects,
          ingress('marker', [['last.ready', marker, 'Exact', 'marker']]),
        );
        await untilBoth(`last.ready${marker}`, 'marker');
        for (const target of targets) {
          const [ours, theirs] = await Promise.all([
            cluster.outcome(target),
            cluster.outcome(target, { port: TRAEFIK_PORT }),
          ]);
          if (ours === theirs) agreed += 1;
          else
            assert.equal(
              ours,
              specified(rules, fallback, target),
              `${target} gets ${ours}, and ${theirs} from Traefik: ${JSON.stringify(rules)}`,
            );
        }
      });

    test('Traefik has judged most requests', (t) => {
      t.diagnostic(`${agreed} of ${RUNS * REQUESTS} requests got the same answer`);
      assert.ok(agreed > (RUNS * REQUESTS) / 2);
    });
  },
);
