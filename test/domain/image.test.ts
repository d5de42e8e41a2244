import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AGENTS } from '../../domain/agents.ts';
import { bakeId, bakeWorkflowId, withSecurityUpdates, type BakeInputs } from '../../domain/image/bake.ts';
import { planBake } from '../../domain/plans/image/bake.ts';
import { AGENTS_TAG, KUBERNETES_TAG } from '../../domain/image/tags.ts';
import { zonewrightVersionOfImage } from '../../domain/zone/state/releases.ts';
import { testedKubernetesVersion } from '../../domain/recipe.ts';
import { readRecipe } from '../../planning/recipes/read-recipe.ts';
import { dependenciesOf, dependencyLayers, type PlannedStep } from '../../domain/plan.ts';
import { storeKmsPolicyStatement } from '../../domain/store/keys.ts';

const content: BakeInputs = {
  accountId: '123456789012',
  region: 'us-east-1',
  sourceImageId: 'ami-0123456789abcdef0',
  recipe: {
    name: 'zone',
    digest: 'a'.repeat(64),
    archiveSha256: 'b'.repeat(64),
    architecture: 'x86_64',
    instanceType: 'm6i.large',
    options: { encrypted: true, imdsV2Only: true },
  },
};

test('bakeId() is the same for the same content, regardless of key order', () => {
  const { recipe, ...rest } = content;
  assert.equal(bakeId({ recipe, ...rest }), bakeId(content));
  assert.match(bakeWorkflowId(content), /^bake-[0-9a-f]{32}$/);
});

for (const [what, other] of [
  ['account', { ...content, accountId: '210987654321' }],
  ['region', { ...content, region: 'eu-central-1' }],
  ['source image', { ...content, sourceImageId: 'ami-0fedcba9876543210' }],
  ['recipe', { ...content, recipe: { ...content.recipe, digest: 'c'.repeat(64) } }],
  ['architecture', { ...content, recipe: { ...content.recipe, architecture: 'arm64' } }],
  ['options', { ...content, recipe: { ...content.recipe, options: { encrypted: false, imdsV2Only: true } } }],
] as const) {
  test(`bakeId() changes with the ${what}`, () => assert.notEqual(bakeId(other), bakeId(content)));
}

const input = {
  id: bakeId(content),
  content,
  bucket: 'store',
  availabilityZone: 'us-east-1a',
  userData: { builder: '#cloud-config\n# b', tester: '#cloud-config\n# t' },
  access: { read: ['recipes/x.tar.gz'], write: ['bakes/y/*'] },
};
const plan = planBake(input);
const phases: readonly (readonly PlannedStep[])[] = [
  plan.surroundings,
  plan.builder,
  plan.image,
  plan.tester,
  plan.verification,
];

test('planBake() returns phases that can run one after another', () => {
  const done = new Set<string>();
  for (const steps of phases) {
    assert.ok(dependencyLayers(steps, done).length > 0);
    for (const step of steps) done.add(step.step);
  }
});

test("planBake() grants the machines access only to the recipe and the bake's folder", () => {
  const role = plan.surroundings.find((step) => step.kind === 'role');
  assert.deepEqual(role?.plan, {
    roleName: 'bake-zone-' + bakeId(content).slice(0, 8),
    statements: [
      { Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::store/recipes/x.tar.gz'] },
      { Effect: 'Allow', Action: ['s3:PutObject'], Resource: ['arn:aws:s3:::store/bakes/y/*'] },
      storeKmsPolicyStatement({ region: content.region, bucket: 'store' }),
    ],
  });
  const elsewhere = planBake({ ...input, content: { ...content, region: 'us-gov-west-1' } });
  const [, ...arns] = JSON.stringify(elsewhere).split('arn:');
  assert.ok(arns.length > 3 && arns.every((arn) => arn.startsWith('aws-us-gov:')));
});

test('planBake() boots no machine before it can reach the store', () => {
  for (const step of [...plan.builder, ...plan.tester]) {
    const needs = dependenciesOf(step);
    assert.ok(needs.includes('network/route') && needs.includes('access/profile'), step.step);
  }
});

test('an image is tagged with the agents whose programs it contains', () => {
  const agents = (lacks?: ('monitoring' | 'signIn')[], more: object = { supportsAwsRoles: true }) => {
    const recipe = { ...content.recipe, ...more, ...(lacks && { lacks }) };
    const [image] = planBake({ ...input, content: { ...content, recipe } }).image;
    const { lineage } = image!.plan as { lineage: Record<string, string> };
    return lineage[AGENTS_TAG]?.split(' ');
  };
  assert.deepEqual(agents(), Object.keys(AGENTS));
  assert.ok(!agents([], {})?.includes('aws-roles'));
  const left = agents(['monitoring']) ?? [];
  assert.ok(left.includes('sign-in') && left.includes('presence'));
  for (const agent of ['prometheus', 'alertmanager', 'pod-logs']) assert.ok(!left.includes(agent), agent);
  assert.ok(!agents(['signIn'])?.includes('sign-in'));
});

test('an image is tagged with the release that packed its agents', () => {
  const recipe = { ...content.recipe, release: '0.7.1' };
  const [image] = planBake({ ...input, content: { ...content, recipe } }).image;
  assert.equal(
    zonewrightVersionOfImage((image!.plan as { lineage: Record<string, string> }).lineage),
    '0.7.1',
  );
});

test('each request for security updates is a new bake, and other requests get the latest of them', () => {
  const baked = (one: BakeInputs) => ({ bake: bakeId(one), securityUpdates: one.securityUpdates });
  const other = baked({ ...content, sourceImageId: 'ami-0ff', securityUpdates: 7 });
  assert.deepEqual(withSecurityUpdates(content, [baked(content), other], false), content);
  const first = withSecurityUpdates(content, [baked(content), other], true);
  const second = withSecurityUpdates(content, [baked(content), baked(first)], true);
  assert.equal(new Set([content, first, second].map(bakeId)).size, 3);
  assert.deepEqual(withSecurityUpdates(content, [first, second, content].map(baked), false), second);
});

test('an image is tagged with the Kubernetes version that its recipe tests for', async () => {
  const kubernetes = testedKubernetesVersion(
    (await readRecipe('builtin:zone', { toolNames: undefined })).recipe,
  );
  assert.equal(kubernetes, '1.36');
  const recipe = { ...content.recipe, kubernetes };
  const [image] = planBake({ ...input, content: { ...content, recipe } }).image;
  assert.equal((image!.plan as { lineage: Record<string, string> }).lineage[KUBERNETES_TAG], '1.36');
  assert.ok(!JSON.stringify(plan).includes(KUBERNETES_TAG));
});
