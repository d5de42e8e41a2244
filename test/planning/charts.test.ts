/** Tests rendering the Helm charts among a zone's initial resources. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { renderInitialResources } from '../../planning/zones/initial-resources.ts';
import { parse } from '../../domain/input/parse.ts';
import { initialResourcesSchema } from '../../domain/zone/kubernetes/initial-resources.ts';
import { obtainToolByName } from '../../toolchain/index.ts';

async function rendered(source: object, kubernetesVersion = '1.36.3') {
  const sources =
    parse(initialResourcesSchema, [{ name: 'hello', chart: 'resources/greeter', ...source }], 'the test') ??
    [];
  return (
    await renderInitialResources(sources, join(import.meta.dirname, '../../examples'), {
      program: () => obtainToolByName('helm'),
      kubernetesVersion,
    })
  )[0];
}

test("a chart is rendered with the zone file's values and without its test hooks", async () => {
  const [one, same, other] = await Promise.all(
    ['hi', 'hi', 'ho'].map((greeting) => rendered({ values: { greeting } })),
  );
  assert.deepEqual(one?.kinds, { Service: 1, Deployment: 1 });
  assert.match(one?.text ?? '', /"name":"GREETING","value":"hi"/);
  assert.deepEqual([one?.digest === same?.digest, one?.digest === other?.digest], [true, false]);
});

test("a chart that cannot be rendered is refused with Helm's error", async () => {
  await assert.rejects(rendered({}), /hello: chart: .*a greeting is needed/);
  await assert.rejects(rendered({ chart: 'nowhere' }), /nowhere" not found/);
  await assert.rejects(rendered({ values: { greeting: 'hi' } }, '1.30.0'), /requires kubeVersion/);
  await assert.rejects(rendered({ path: 'a.yaml' }), /exactly one of path, chart/);
  await assert.rejects(rendered({ chart: '--post-renderer=x' }), /a Helm chart/);
});
