/**
 * Applies generated applications and changes once with the real kubectl or Helm, and once with zonewright. The outcomes
 * and the objects must be the same, apart from the differences that `docs/services/manifests.md` lists.
 *
 * `ZONEWRIGHT_SEED` selects the first seed, and `ZONEWRIGHT_PARITY_RUNS` how many follow.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { parseAllDocuments } from 'yaml';
import { sha256Hex } from '../../domain/hash.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { skipWithout } from '../optional-tools.ts';
import { deadlineMs, until } from '../waiting.ts';
import { runTool, TestApplication } from './applications.ts';
import { ServiceHarness } from './harness.ts';
import { asYaml, deployment, hook, job, object } from './manifest-fixtures.ts';

const FIRST_SEED = Number(process.env['ZONEWRIGHT_SEED'] ?? 1);
const RUNS = Number(process.env['ZONEWRIGHT_PARITY_RUNS'] ?? 1);
const CHANGES_PER_RUN = 4;

const folder = mkdtempSync(join(tmpdir(), 'parity-'));
let lab;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
});
after(async () => {
  rmSync(folder, { recursive: true });
  await lab.close();
});

function picker(seed) {
  let drawn = 0;
  return (choices) =>
    choices[Number.parseInt(sha256Hex(`${seed} ${drawn++}`).slice(0, 8), 16) % choices.length];
}

const STRATEGIES = [
  undefined,
  { type: 'Recreate' },
  { rollingUpdate: { maxSurge: '100%', maxUnavailable: 0 } },
  { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } },
];

const drawWorkload = (pick, name) => ({
  name,
  tag: '1',
  replicas: pick([1, 2, 3]),
  strategy: pick(STRATEGIES),
  env: pick([[], ['A']]),
  ports: [80],
  colour: 'blue',
  password: 'one',
  labels: {},
});

/** Each changes one workload of the model. */
const EDITS = {
  image: (one, pick) => (one.tag = pick(['2', '3', '4'].filter((tag) => tag !== one.tag))),
  replicas: (one, pick) => (one.replicas = pick([0, 1, 2, 4])),
  variables: (one, pick) => (one.env = pick([[], ['A'], ['B', 'A'], ['B']])),
  ports: (one, pick) => (one.ports = pick([[80], [81], [80, 90]])),
  configuration: (one, pick) => (one.colour = pick(['red', 'green'])),
  password: (one, pick) => (one.password = pick(['two', 'three'])),
  labels: (one, pick) => (one.labels = pick([{}, { team: 'a' }, { tier: 'b' }])),
};

/** What happens to the cluster between two applies. */
const DRIFTS = {
  nothing: () => [],
  'a deleted Service': (name) => ['delete', 'service', name],
  'an edited ConfigMap': (name) => [
    'patch',
    'configmap',
    name,
    '-p',
    '{"data":{"colour":"edited","added":"by hand"}}',
  ],
  'a scaled Deployment': (name) => ['scale', `deployment/${name}`, '--replicas=5'],
  'a changed image': (name) => ['set', 'image', `deployment/${name}`, 'app=web:by-hand'],
  'a deleted Deployment': (name) => ['delete', 'deployment', name],
};

function objectsOf({ workloads, extras, migration, flaw }) {
  const objects = workloads.flatMap(
    ({ name, tag, replicas, strategy, env, ports, colour, password, labels }, at) => {
      const container = {
        env: env.length === 0 ? undefined : env.map((variable) => ({ name: variable, value: 'x' })),
        envFrom: [{ configMapRef: { name } }, { secretRef: { name } }],
        ...(flaw === 'an invalid port' && at === 0 && { ports: [{ containerPort: 99_999 }] }),
      };
      const written = deployment(name, {
        tag: flaw === 'a bad image' && at === 0 ? 'crash-loop' : tag,
        container,
        spec: { replicas: flaw ? 2 : replicas, strategy },
      });
      return [
        { ...written, metadata: { name, labels } },
        object('Service', name, {
          spec: { selector: { app: name }, ports: ports.map((port) => ({ name: `p${port}`, port })) },
        }),
        object('ConfigMap', name, { data: { colour } }),
        object('Secret', name, { data: { password: btoa(password) } }),
      ];
    },
  );
  const hooks = migration && [
    hook(job('seed', migration), 'post-install'),
    hook(
      job('migrate', flaw === 'a failing migration' ? 'crash-loop' : migration),
      'pre-install,pre-upgrade',
    ),
  ];
  return JSON.parse(
    JSON.stringify([...objects, ...extras.map((name) => object('ServiceAccount', name)), ...(hooks ?? [])]),
  );
}

const without = (map = {}, pattern) =>
  Object.fromEntries(Object.entries(map).filter(([key]) => !pattern.test(key)));

/** What the tools and the cluster record for themselves. */
const BOOKKEEPING =
  /^(kubectl\.kubernetes\.io\/last-applied|meta\.helm\.sh\/|app\.kubernetes\.io\/managed-by$|deployment\.kubernetes\.io\/revision$)/;
const COPY_SUFFIX = /-[0-9a-f]{10}$/;

/** Takes the differences that the manual lists out of a pod template. */
function withoutListedDifferences({ metadata, spec: { readinessGates = [], ...spec } }) {
  return {
    labels: without(metadata.labels, /^zonewright\.dev\/service$/),
    annotations: without(metadata.annotations, /^zonewright\.dev\/port$/),
    gates: readinessGates.filter(({ conditionType }) => conditionType !== 'zonewright.dev/serving'),
    spec: JSON.parse(JSON.stringify(spec), (key, value) =>
      /^(configMap|secret)Ref$/.test(key) ? { name: value.name.replace(COPY_SUFFIX, '') } : value,
    ),
  };
}

async function stateOf(app) {
  const all = await app.list('deployments,services,configmaps,secrets,serviceaccounts,jobs,pods');
  const { Pod: pods = [], Job: jobs = [], ...others } = Object.groupBy(all, ({ kind }) => kind);
  const objects = Object.values(others)
    .flat()
    .filter(({ metadata, type }) => !COPY_SUFFIX.test(metadata.name) && type !== 'helm.sh/release.v1')
    .map(({ metadata, status: _status, spec, ...fields }) => [
      `${fields.kind} ${metadata.name}`,
      {
        ...fields,
        labels: without(metadata.labels, BOOKKEEPING),
        annotations: without(metadata.annotations, BOOKKEEPING),
        spec: spec && {
          ...without(spec, /^clusterIPs?$/),
          template: spec.template && withoutListedDifferences(spec.template),
        },
      },
    ]);
  return {
    objects: Object.fromEntries(objects),
    jobs: jobs.map(
      ({ metadata, spec, status }) =>
        `${metadata.name} ${spec.template.spec.containers[0].image} ${status.succeeded ?? 0}`,
    ),
    pods: pods
      .filter(({ metadata }) => metadata.labels.app)
      .map(({ metadata, spec }) => `${metadata.labels.app} ${spec.containers[0].image}`)
      .toSorted((a, b) => a.localeCompare(b)),
  };
}

const succeeds = (applying) =>
  applying.then(
    () => 'succeeds',
    (error) => `fails: ${(error.cause ?? error).message}`,
  );

async function applyWithKubectl(app, objects) {
  // kubectl would apply the objects before the one that is refused.
  await runTool(lab.zone, 'kubectl', ['apply', '--dry-run=server', '-f', '-'], asYaml(objects));
  await app.kubectlApply(objects);
  await app.kubectl('rollout', 'status', 'deployments', `--timeout=${deadlineMs(60)}ms`);
}

/** Writes a chart, and returns what `helm template` makes of it. */
async function renderChart(name, objects) {
  const chart = join(folder, name);
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), `{ apiVersion: v2, name: ${name}, version: 1.0.0 }`);
  writeFileSync(join(chart, 'templates/all.yaml'), asYaml(objects));
  return parseAllDocuments(await runTool(lab.zone, 'helm', ['template', name, chart])).map((one) =>
    one.toJS(),
  );
}

async function applyWithHelm(app, name, flaw) {
  const helm = (...args) => runTool(lab.zone, 'helm', [`--namespace=${app.namespace}`, ...args]);
  const timeout = `--timeout=${flaw === 'a bad image' ? 5_000 : deadlineMs(60)}ms`;
  // Helm 4 would otherwise refuse to repair a field that was edited with kubectl.
  const force = '--force-conflicts';
  try {
    await helm(
      'upgrade',
      '--install',
      '--create-namespace',
      '--wait',
      force,
      timeout,
      name,
      join(folder, name),
    );
  } catch (error) {
    const history = JSON.parse(await helm('history', name, '-o=json'));
    await helm(
      'rollback',
      force,
      name,
      String(history.findLast(({ status }) => status === 'deployed').revision),
    );
    throw error;
  }
}

async function compare(tool, seed, t) {
  const [pick, name] = [picker(`${tool} ${seed}`), `${tool}${seed}`];
  const [ours, theirs] = [
    new TestApplication(lab, `${name}-ours`),
    new TestApplication(lab, `${name}-theirs`),
  ];
  const workloads = ['a', 'b']
    .slice(0, pick([1, 2, 2]))
    .map((letter) => drawWorkload(pick, `${name}-${letter}`));
  const model = { workloads, extras: ['first'], migration: tool === 'helm' ? '1' : undefined };
  const flaws =
    tool === 'helm' ? ['an invalid port', 'a bad image', 'a failing migration'] : ['an invalid port'];
  for (let step = 0; step <= CHANGES_PER_RUN; step++) {
    const [flaw, edits] = [
      step === 2 ? pick(flaws) : undefined,
      step === 0 ? [] : [pick(Object.keys(EDITS)), pick(Object.keys(EDITS))],
    ];
    const drift = step === 0 || flaw ? 'nothing' : pick(Object.keys(DRIFTS));
    const drifting = DRIFTS[drift](pick(workloads).name);
    if (drifting.length > 0) await Promise.all([ours, theirs].map((app) => app.kubectl(...drifting)));
    for (const edit of edits) EDITS[edit](pick(workloads), pick);
    if (tool === 'helm')
      Object.assign(model, { extras: pick([[], ['first'], ['second']]), migration: String(step + 1) });
    const what = `step ${step}: ${[...edits, flaw ?? []].flat().join(', ') || 'the installation'}, after ${drift}`;
    t.diagnostic(what);
    const objects =
      tool === 'helm'
        ? await renderChart(name, objectsOf({ ...model, flaw }))
        : objectsOf({ ...model, flaw });
    const outcomes = await Promise.all(
      [
        ours.apply(objects),
        tool === 'helm' ? applyWithHelm(theirs, name, flaw) : applyWithKubectl(theirs, objects),
      ].map(succeeds),
    );
    assert.deepEqual(
      outcomes.map((one) => one.split(':')[0]),
      Array(2).fill(flaw ? 'fails' : 'succeeds'),
      `${what}\n${outcomes.join('\n')}`,
    );
    assert.doesNotMatch(outcomes[0], /Cannot clean up/, `${what}\n${outcomes[0]}`);
    let states;
    const areEqual = async () => {
      states = await Promise.all([ours, theirs].map(stateOf));
      // Helm runs its hooks before it learns that an object is invalid.
      if (flaw === 'an invalid port') for (const state of states) delete state.jobs;
      return JSON.stringify(states[0].pods) === JSON.stringify(states[1].pods);
    };
    await until('the same pods', 30, areEqual).catch(() => undefined);
    assert.deepEqual(states[0], states[1]);
  }
}

suite(
  'zonewright leaves what the real tools leave',
  { concurrency: 4, skip: await skipWithout('helm') },
  () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++)
      for (const tool of ['kubectl', 'helm']) test(`${tool}, seed ${seed}`, (t) => compare(tool, seed, t));
  },
);
