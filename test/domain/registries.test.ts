import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseExactJson } from '../../domain/input/exact-json.ts';
import { mapImage, mapImagesOfObject, registryMapSchema } from '../../domain/registry-map.ts';
import { imagePlanLines, mapImagesOfServices } from '../../domain/recovery/service-images.ts';
import { deployment, read } from '../services/manifest-fixtures.ts';

const [WEST, CENTRAL] = ['eu-west-1', 'eu-central-1'].map(
  (region) => `123456789012.dkr.ecr.${region}.amazonaws.com`,
);

test('a prefix matches only whole parts of a name', () => {
  for (const [image, expected = image] of [
    ['a.test/web:1', 'b.test/copies/web:1'],
    ['c.test/web@sha256:ab', 'b.test/site@sha256:ab'],
    ['a.test:5000/web'],
    ['a.tested/web'],
    ['c.test/webhook:1'],
  ])
    assert.equal(mapImage(image, ['a.test/=b.test/copies', 'c.test/web=b.test/site']), expected);
});

test('malformed entries are refused', () => {
  for (const entry of ['a.test', 'a.test=', 'a=b=c', 'https://a.test=b.test', 'a.test/web:1=b.test/web:2'])
    assert.equal(registryMapSchema.safeParse([entry]).success, false, entry);
});

test('an object keeps its data, other fields and large integers', () => {
  const text = (registry) =>
    `{"data":{"image":"a/x"},"spec":{"imageName":"${registry}/x","url":"a/x","id":9007199254740993}}`;
  assert.deepEqual(mapImagesOfObject(parseExactJson(text('a')), ['a=b']), parseExactJson(text('b')));
});

test('a second recovery builds on the map of the first', async () => {
  const first = mapImagesOfServices(await read([deployment('web')]), ['web=a.test/web']);
  const { from } = mapImagesOfServices(first, ['a.test=b.test']).web;
  assert.equal(from.template.spec.containers[0].image, 'b.test/web:1');
  assert.equal(mapImage('web:1', from.mapRegistry), 'b.test/web:1');
});

test("a plan lists the images in another region's ECR until they are mapped", async () => {
  const services = {
    ...mapImagesOfServices(await read([deployment('web')]), [`web=${WEST}/web`]),
    api: { containers: [{ image: `${WEST}/api:1` }] },
  };
  const plan = (map, region = 'eu-central-1') => imagePlanLines(services, map, region).join('\n');
  assert.match(plan([]), new RegExp(`--map-registry ${WEST}=${CENTRAL}\n +${WEST}/api:1\n +${WEST}/web:1$`));
  assert.equal(plan([], 'eu-west-1'), '');
  assert.doesNotMatch(plan([`${WEST}=${CENTRAL}`]), /warning/);
  assert.match(plan([`${CENTRAL}=${WEST}`]), /matches no image/);
});
