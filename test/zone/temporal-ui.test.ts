/**
 * A user finds, understands and resolves a stuck roll in the Temporal UI alone. The test saves the manual's screenshot;
 * to update it, run `cp test-results/stuck-details.png docs/pictures/`.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Explanation } from '../../domain/explain.ts';
import { TemporalUiPage } from '../clients/cli/temporal-ui-page.ts';
import { skipWithout } from '../optional-tools.ts';
import { artifactPath } from '../runner/artifacts.ts';
import { good, json } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';
import { follow, instances, removeAll, ROLL, versionFile } from './web-service.ts';

const MISSING_IMAGE = 'registry.zonewright.test/web:2';
const skip = await skipWithout('chromium');

test('a stuck roll is found and rolled back in the Temporal UI', { skip, timeout: 900_000 }, async (t) => {
  const border = (await sharedZone()).get('border-0') ?? assert.fail('the zone has no border');
  await good('service', 'apply', versionFile('v1'), '--zone', ZONE, '--yes', '--soak', '1s');
  t.after(() => removeAll(border));
  const before = await instances();
  const options = ['--image', MISSING_IMAGE, '--reason', 'release 2', '--question-deadline', '4m'];
  await good('service', 'roll', ZONE, 'web', ...options, '--yes', '--detach');

  const { stderr } = await good('op', 'list', '--state', 'blocked');
  const link = /http\S+/.exec(stderr)?.[0] ?? assert.fail(`no link to the Temporal UI in: ${stderr}`);
  const ui = await TemporalUiPage.open(t);
  const rows = await ui.openFromList(link, ROLL);
  assert.equal(rows.length, 1, rows.join('\n'));

  const details = await ui.readCurrentDetails(/^\s*blocked/);
  await ui.page.screenshot({ path: artifactPath('stuck-details.png') });
  assert.match(details, /image .registry\.zonewright\.test\/web:2. cannot be pulled/);
  assert.match(details, /Send a Signal[^]*retry: [^]*roll-back: [^]*keep: /);

  await ui.sendSignal('roll-back');
  await ui.readCurrentDetails(/^\s*(undoing|failed)/);
  assert.match((await follow()).stdout, /everything was undone/);
  assert.equal(await instances(), before);
  const { explanation } = await json<{ explanation: Explanation }>('op', 'explain', ROLL);
  assert.deepEqual(
    explanation.decisions.map(({ choice, actor }) => [choice, actor]),
    [['roll-back', 'anonymous']],
  );
});
