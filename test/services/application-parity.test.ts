/**
 * Applies generated applications and changes once with the real kubectl or Helm, and once with zonewright. The outcomes
 * and the objects must be the same, apart from the differences that `docs/services/manifests.md` lists.
 * The changes come from all fields of a Deployment, and a second writer acts at any step of zonewright's release.
 *
 * `ZONEWRIGHT_SEED` selects the first seed, and `ZONEWRIGHT_PARITY_RUNS` how many run. The two tools take turns.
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
import { openDeploymentSchema } from './drawn-fields.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';

const FIRST_SEED = Number(process.env['ZONEWRIGHT_SEED'] ?? 1);
const RUNS = Number(process.env['ZONEWRIGHT_PARITY_RUNS'] ?? 2);
const CHANGES_PER_RUN = 4;
const FLAWED_STEP = 2;
const FIELDS_PER_CHANGE = 5;

const folder = mkdtempSync(join(tmpdir(), 'parity-'));
/** By namespace: what happens after each step of its release. */
const afterStep = new Map();
let lab, editField;
before(async () => {
  lab = await ServiceHarness.open(await HollowZone.make());
  editField = await openDeploymentSchema(lab.zone.access.kubernetes);
  lab.afterActivity = async (_activity, input) =>
    afterStep.get(((input.release ?? input.plan)?.deployments?.[0] ?? input.deployment)?.namespace)?.();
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

function drawWorkload(pick, name, replicas = pick([1, 2, 3])) {
  const container = {
    env: [{ name: 'FIXED', value: 'x' }],
    envFrom: [{ configMapRef: { name } }, { secretRef: { name } }],
  };
  const base = JSON.parse(
    JSON.stringify(deployment(name, { container, annotations: { fixed: 'x' }, spec: { replicas } })),
  );
  const one = {
    name,
    base,
    drawn: structuredClone(base),
    tag: '1',
    replicas,
    ports: [80],
    colour: 'blue',
    password: 'one',
    labels: {},
  };
  EDITS.strategy(one, pick);
  return one;
}

/** Each changes one workload of the model. */
const EDITS = {
  image: (one, pick) => (one.tag = pick(['2', '3', '4'].filter((tag) => tag !== one.tag))),
  replicas: (one, pick) => (one.replicas = pick([0, 1, 2, 4])),
  strategy: (one, pick) =>
    (one.drawn = JSON.parse(
      JSON.stringify({ ...one.drawn, spec: { ...one.drawn.spec, strategy: pick(STRATEGIES) } }),
    )),
  // Helm refuses a variable that is set twice.
  variables: (one, pick, tool) =>
    (one.drawn.spec.template.spec.containers[0].env = [
      'FIXED',
      ...pick([[], ['A'], ['B', 'A'], ['B'], tool === 'helm' ? [] : ['TWICE', 'TWICE']]),
    ].map((name) => ({ name, value: 'x' }))),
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

/** What a second writer does during a release. The real tool's cluster gets the same write just after its own. */
const WRITES = {
  nothing: () => [],
  'an autoscaler': (name, step) => ['scale', `deployment/${name}`, `--replicas=${step + 1}`],
  "an operator's key": (name, step) => [
    'patch',
    'secret',
    name,
    '--field-manager=operator',
    '-p',
    `{"stringData":{"key${step}":"x"}}`,
  ],
  "an operator's restart": (name, step) => [
    'patch',
    'deployment',
    name,
    '--field-manager=operator',
    '-p',
    `{"spec":{"template":{"metadata":{"annotations":{"reloaded":"${step}"}}}}}`,
  ],
  "a person's variable": (name, step) => [
    'set',
    'env',
    `deployment/${name}`,
    '--containers=app',
    `BY_HAND=${step}`,
  ],
  "a person's annotation": (name, step) => ['annotate', 'deployment,service', name, `note${step}=x`],
};

/** Runs `applying`, and makes the write after this many steps of a release, or else at the end. */
async function withWrite(app, write, steps, applying) {
  let written;
  const once = () => (written ??= write.length > 0 && app.kubectl(...write));
  afterStep.set(app.namespace, () => --steps === 0 && once());
  try {
    return await succeeds(applying());
  } finally {
    afterStep.delete(app.namespace);
    await once();
  }
}

function objectsOf({ workloads, extras, migration, flaw }) {
  const objects = workloads.flatMap(({ name, drawn, tag, replicas, ports, colour, password, labels }, at) => {
    const written = structuredClone(drawn);
    written.spec.replicas = flaw && at === 0 ? 2 : replicas;
    Object.assign(written.spec.template.spec.containers[0], {
      image: `web:${flaw === 'a bad image' && at === 0 ? 'crash-loop' : tag}`,
      ...(flaw === 'an invalid port' && at === 0 && { ports: [{ containerPort: 99_999 }] }),
    });
    return [
      { ...written, metadata: { name, labels } },
      object('Service', name, {
        spec: { selector: { app: name }, ports: ports.map((port) => ({ name: `p${port}`, port })) },
      }),
      object('ConfigMap', name, { data: { colour } }),
      object('Secret', name, { data: { password: btoa(password) } }),
    ];
  });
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
  // kubectl's patch merges variables of the same name, of which the last counts.
  spec.containers[0].env = [...new Map(spec.containers[0].env.map((one) => [one.name, one])).values()];
  // The place of a second writer's variable depends on when it was added.
  spec.containers[0].env.sort((a, b) => Number(a.name === 'BY_HAND') - Number(b.name === 'BY_HAND'));
  return {
    ...metadata,
    labels: without(metadata.labels, /^zonewright\.dev\/service$/),
    annotations: without(metadata.annotations, /^zonewright\.dev\/port$/),
    gates: readinessGates.filter(({ conditionType }) => conditionType !== 'zonewright.dev/serving'),
    spec: JSON.parse(JSON.stringify(spec), (key, value) =>
      /^(configMap|secret)Ref$/.test(key) ? { ...value, name: value.name?.replace(COPY_SUFFIX, '') } : value,
    ),
  };
}

/** kubectl and Helm cannot remove `serviceAccountName`, which the API server restores from its deprecated twin. */
function withoutStaleAccount({ metadata, spec }, written) {
  const { serviceAccountName } = written?.spec.template.spec ?? {};
  return { metadata, spec: serviceAccountName ? spec : without(spec, /^serviceAccount(Name)?$/) };
}

/** Helm 4 drops a map that has lost its last field. */
const withoutEmptyMaps = (value) =>
  JSON.parse(JSON.stringify(value), (_key, item) => (JSON.stringify(item) === '{}' ? undefined : item));

const KINDS = {
  Deployment: 'apps/v1',
  Job: 'batch/v1',
  Service: 'v1',
  ConfigMap: 'v1',
  Secret: 'v1',
  ServiceAccount: 'v1',
  Pod: 'v1',
};

async function stateOf(app, applied) {
  const api = createKubernetesObjectClient(lab.zone.access.kubernetes, AbortSignal.timeout(deadlineMs(60)));
  const list = async ([kind, apiVersion]) =>
    (await api.list({ apiVersion, kind, namespace: app.namespace })).map((one) => ({ ...one, kind }));
  const all = (await Promise.all(Object.entries(KINDS).map(list)))
    .flat()
    .filter(({ metadata }) => !metadata.deletionTimestamp);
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
          template:
            spec.template &&
            withoutListedDifferences(
              withoutStaleAccount(
                spec.template,
                applied.find((one) => one.kind === fields.kind && one.metadata.name === metadata.name),
              ),
            ),
        },
      },
    ]);
  return {
    objects: withoutEmptyMaps(Object.fromEntries(objects)),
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

async function applyWithKubectl(app, objects, flaw) {
  // kubectl would apply the objects before the one that is refused.
  if (flaw) await runTool(lab.zone, 'kubectl', ['apply', '--dry-run=server', '-f', '-'], asYaml(objects));
  // The API server validates the objects too, and reading its schema takes kubectl longer than all else.
  await app.kubectlApply(objects, '--validate=false', '--openapi-patch=false');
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
      '--disable-openapi-validation',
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
  const pick = picker(`${tool} ${seed}`);
  const name = `${tool}${seed}`;
  const ours = new TestApplication(lab, `${name}-ours`);
  const theirs = new TestApplication(lab, `${name}-theirs`);
  const workloads = ['a', 'b']
    .slice(0, pick([1, 2, 2]))
    .map((letter) => drawWorkload(pick, `${name}-${letter}`));
  const idle = drawWorkload(pick, `${name}-idle`, 0);
  const model = {
    workloads: [...workloads, idle],
    extras: ['first'],
    migration: tool === 'helm' ? '1' : undefined,
  };
  const flaws =
    tool === 'helm' ? ['an invalid port', 'a bad image', 'a failing migration'] : ['an invalid port'];
  let isScaled = false;
  let applied = [];
  for (let step = 0; step <= CHANGES_PER_RUN; step++) {
    const flaw = step === FLAWED_STEP ? pick(flaws) : undefined;
    const edits = step === 0 ? [] : [pick(Object.keys(EDITS)), pick(Object.keys(EDITS))];
    const drift = step === 0 || flaw ? 'nothing' : pick(Object.keys(DRIFTS));
    const drifting = DRIFTS[drift](pick(workloads).name);
    if (drifting.length > 0) await Promise.all([ours, theirs].map((app) => app.kubectl(...drifting)));
    for (const edit of edits) EDITS[edit](pick(workloads), pick, tool);
    for (const one of [pick(workloads), idle])
      for (let count = 0; count < FIELDS_PER_CHANGE; count++) {
        const { next, name: edit } = await editField(one.drawn, one.base, pick);
        one.drawn = next;
        edits.push(edit);
      }
    // Helm 4 cannot change a strategy to Recreate, not even in a rollback, so only kubectl judges that.
    for (const one of tool === 'helm' ? model.workloads : []) {
      const { strategy } = one.drawn.spec;
      if (step === 0 || (strategy?.type === 'Recreate') === (one.strategy?.type === 'Recreate'))
        one.strategy = strategy;
      else
        one.drawn.spec = {
          ...without(one.drawn.spec, /^strategy$/),
          ...(one.strategy && { strategy: one.strategy }),
        };
    }
    // A write to what the release itself changes has no single right outcome.
    const keepsCounts = !flaw && !edits.includes('replicas') && !isScaled && drift !== 'a scaled Deployment';
    const writers = Object.keys(WRITES).filter((one) => keepsCounts || one !== 'an autoscaler');
    const drawn = step === 0 || drift.includes('deleted') ? 'nothing' : pick(writers);
    // Unlike an undo, Helm's rollback in the next step would reset the count.
    const writer =
      drawn === 'an autoscaler' && tool === 'helm' && step === FLAWED_STEP - 1 ? 'nothing' : drawn;
    const write = WRITES[writer](pick(workloads).name, step);
    const steps = pick([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    isScaled = flaw !== undefined || writer === 'an autoscaler';
    if (tool === 'helm')
      Object.assign(model, { extras: pick([[], ['first'], ['second']]), migration: String(step + 1) });
    const what = `step ${step}: ${[...edits, flaw ?? []].flat().join(', ')}, after ${drift}, with ${writer} at ${steps}`;
    t.diagnostic(what);
    const objects =
      tool === 'helm'
        ? await renderChart(name, objectsOf({ ...model, flaw }))
        : objectsOf({ ...model, flaw });
    const outcomes = await Promise.all([
      withWrite(ours, write, steps, () =>
        ours.apply(objects, { options: { giveUpSeconds: deadlineMs(60) / 1_000 } }),
      ),
      withWrite(theirs, write, steps, () =>
        tool === 'helm' ? applyWithHelm(theirs, name, flaw) : applyWithKubectl(theirs, objects, flaw),
      ),
    ]);
    // The generator only knows that an object can be created. The API server can still refuse the change from both tools.
    const [refusal, theirRefusal] = outcomes.map((one) => / is invalid: ([^\s:]+)/.exec(one)?.[1]);
    if (!flaw && refusal && refusal === theirRefusal) return t.diagnostic(`both refuse ${refusal}`);
    assert.deepEqual(
      outcomes.map((one) => one.split(':')[0]),
      Array(2).fill(flaw ? 'fails' : 'succeeds'),
      `${what}\n${outcomes.join('\n')}`,
    );
    assert.doesNotMatch(outcomes[0], /Cannot clean up/, `${what}\n${outcomes[0]}`);
    if (!flaw) applied = objects;
    let states;
    const areEqual = async () => {
      states = await Promise.all([ours, theirs].map((app) => stateOf(app, applied)));
      // Helm runs its hooks before it learns that an object is invalid.
      if (flaw === 'an invalid port') for (const state of states) delete state.jobs;
      return JSON.stringify(states[0].pods) === JSON.stringify(states[1].pods);
    };
    await until('the same pods', 30, areEqual, 1_000).catch(() => undefined);
    assert.deepEqual(states[0], states[1]);
  }
}

suite(
  'zonewright leaves what the real tools leave',
  { concurrency: 4, skip: await skipWithout('helm') },
  () => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed++) {
      const tool = seed % 2 ? 'kubectl' : 'helm';
      test(`${tool}, seed ${seed}`, (t) => compare(tool, seed, t));
    }
  },
);
