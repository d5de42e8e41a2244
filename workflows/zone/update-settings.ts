/**
 * Changes a zone's settings, as part of UpdateZone. No step is undone. After a failure the next update continues, or
 * reverts the changes if its zone file has the old settings.
 *
 * 1. Record in the manifest that the settings are changing. Update IAM policies, DNS records and controller tags.
 * 2. UpdateZone replaces the machines whose configuration changes.
 * 3. Apply the new and changed `resources`, and delete the objects that they no longer have.
 * 4. Revoke the permissions and ports that are no longer needed, and delete unused keys from the zone store.
 */
import { sleep } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { PendingResources } from '../../domain/zone/kubernetes/resource-changes.ts';
import { describeUpdatedResource, type ResourceUpdate } from '../../domain/zone/state/amend.ts';
import type { SettingsPlan } from '../../domain/plans/zone/update-settings.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { Operation } from '../runtime/operation.ts';
import { readPlanItem, readPlanSection } from '../runtime/plan.ts';
import { applyResources } from './apply-resources.ts';
import { createManifestEditor, updateResource, type ManifestEditor } from '../shared/zone-manifest.ts';

interface ZoneInStore {
  readonly bucket: string;
  readonly zone: string;
}

const readSettingsPlan = (operation: Operation): Promise<SettingsPlan> =>
  readPlanSection(operation, 'UpdateZone', 'settings');

const manifestChange = (operation: Operation, { bucket, zone }: ZoneInStore) => ({
  bucket,
  key: manifestKey(zone),
  operation: operation.id,
  at: new Date().toISOString(),
});

/** Step 1. It runs before the new spec is recorded. The operation must hold the manifest. */
export async function startSettingsUpdate(operation: Operation, place: ZoneInStore): Promise<void> {
  const { record, first } = await readSettingsPlan(operation);
  await operation.passCommitPoint(
    'the settings have begun to change ("zonewright zone update" continues)',
    async () => {
      await operation.mutate['manifest.settings'](
        { ...manifestChange(operation, place), record },
        'recording that the settings are changing',
      );
      await updateResources(operation, place, first);
    },
  );
}

/** Steps 3 and 4. */
export async function finishSettingsUpdate(operation: Operation, place: ZoneInStore): Promise<void> {
  const { record, last, purge } = await readSettingsPlan(operation);
  const { resources, controllerTags } = record.settingsUpdate;
  const { bucket, zone } = place;
  operation.commit('the machines have the new settings ("zonewright zone update" does the rest)');
  if (controllerTags)
    await operation.mutate['zone.controllerTags']({ bucket, zone }, 'changing the tags for controllers');
  if (resources?.apply.length) {
    await waitUntilBorderCanRead(operation, resources);
    await applyResources(operation, place, resources.apply);
  }
  await operation.passCommitPoint('the settings are changed', async () => {
    await updateResources(operation, place, last);
    if (purge.length > 0)
      await operation.mutate['store.purge'](
        { zone, prefixes: purge },
        'deleting keys that are no longer used',
      );
    await operation.mutate['manifest.settings'](
      manifestChange(operation, place),
      'recording that the settings have changed',
    );
  });
}

/** Changes those of the plan's `count` security groups and load balancers that are due. */
export async function changeRules(
  operation: Operation,
  manifest: ManifestEditor,
  count: number,
  isDue: (rules: ResourceUpdate) => boolean,
): Promise<void> {
  for (let at = 0; at < count; at++) {
    const rules = await readPlanItem(operation, 'UpdateZone', 'rules', at);
    if (!isDue(rules)) continue;
    const what =
      rules.kind === 'load-balancer'
        ? "the ports of the zone's load balancer"
        : `the rules of security group ${rules.owner.role}`;
    await operation.passCommitPoint(`${what} are changed`, () =>
      updateResource(operation, manifest, rules, `changing ${what}`),
    );
  }
}

async function updateResources(
  operation: Operation,
  place: ZoneInStore,
  updates: readonly ResourceUpdate[],
): Promise<void> {
  const manifest = createManifestEditor(operation, place);
  for (const update of updates)
    await updateResource(operation, manifest, update, `changing ${describeUpdatedResource(update)}`);
}

/** IAM is eventually consistent, and has no call that tells whether a changed policy is in effect. */
const IAM_DELAY_MS = 15_000;
/** How long a border caches the Secrets of an entry. An earlier update may have delivered other values. */
const SECRETS_CACHE_MS = MINUTE;

async function waitUntilBorderCanRead(
  operation: Operation,
  { apply, added }: PendingResources,
): Promise<void> {
  const mayBeCached = apply.some(({ name, kinds }) => 'Secret' in kinds && !added.includes(name));
  const ms = mayBeCached ? SECRETS_CACHE_MS : IAM_DELAY_MS;
  const what = 'the borders to get access to the new resources';
  const until = new Date(Date.now() + ms).toISOString();
  await operation.status.whileWaiting({ what, until, then: 'they are applied' }, () =>
    sleep(ms, { summary: what }),
  );
}
