/** Runs the Helm hooks of an application, with the installer of the zone file's `resources`. */
import { isConfiguration, type BundledObject } from '../../domain/applications/bundle.ts';
import type { Release } from '../../domain/applications/release.ts';
import { NotYet } from '../../domain/errors.ts';
import { isServiceAccountToken } from '../../domain/objects/portable.ts';
import { hooksOfEvent } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { runsToCompletion } from '../../domain/zone/kubernetes/readiness.ts';
import { planHookStages, type ApplyStage } from '../../domain/zone/kubernetes/resource-stages.ts';
import { installObjects, unreadyObjects, type InstalledObject } from '../cloud/kubernetes/installer.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { bundledRef, type ApplicationCluster } from './cluster.ts';
import { savePreviousSecret } from './previous-secrets.ts';
import { asInstalled, takeOverFields } from './objects.ts';
import { refusalOf } from './refused-fields.ts';

export interface Hooks {
  /** In the order in which they run. */
  readonly objects: readonly BundledObject[];
  readonly stages: readonly ApplyStage[];
}

/** A Job that an earlier release has left cannot run again, so it is deleted first whatever its policy says. */
export function hooksOf(bundle: readonly BundledObject[], event: string): Hooks {
  const hooks = hooksOfEvent(
    event,
    bundle,
    ({ content }) => content,
    (one) => [{ ...one, object: one.content, origin: '' }],
  );
  const { stages } = planHookStages(
    hooks.map((hook) => ({
      ...hook,
      deleteBefore: hook.deleteBefore || hook.objects.some(({ content }) => runsToCompletion(content)),
    })),
  );
  return { objects: hooks.flatMap(({ objects }) => objects), stages };
}

export interface HookStep {
  readonly release: Release;
  readonly event: string;
  readonly stage: number;
  /** Wait for the stage instead of applying it. The wait is a separate activity call, so its retries apply nothing. */
  readonly waits?: true;
}

/**
 * The Secrets and ConfigMaps that Helm would delete before it creates them again. A release that ends in between would lose
 * their generated values, which the chart's next rendering looks up.
 */
function replacedInPlace({ objects, stages }: Hooks, stage: number): BundledObject[] {
  const firstApply = stages.findIndex(({ action }) => action === 'apply');
  if (stage > firstApply && stages[stage]?.action === 'delete') return [];
  return stages
    .slice(0, firstApply)
    .flatMap((one) => one.objects.flatMap((position) => objects[position] ?? []))
    .filter(({ content }) => isConfiguration(content) && !isServiceAccountToken(content));
}

/** An object whose type or immutable data changes must still be deleted first. */
async function replaceHook(cluster: ApplicationCluster, one: BundledObject): Promise<void> {
  const live = await cluster.read(bundledRef(one));
  const installed = asInstalled(one);
  if (live && !live.metadata['deletionTimestamp']) {
    const refusal = await refusalOf('Secret', cluster.api.replace(one.content, one.namespace));
    // The unchanged fields would still be Helm's, and every later release would count as the takeover.
    if (refusal === undefined) return takeOverFields(cluster, one, live);
    // Validation comes before the check of the name, so the old object stays if the new one is invalid.
    await installObjects(cluster.dryRun, 'create', [installed]);
  }
  if (live) await installObjects(cluster.api, 'delete', [installed]);
  await installObjects(cluster.api, 'apply', [installed]);
}

/** Returns the labels of the objects that the stage must wait for. */
export async function runHookStep(
  cluster: ApplicationCluster,
  { release, event, stage, waits }: HookStep,
): Promise<string[]> {
  const bundle = await cluster.bundle(release);
  const { objects, stages } = hooksOf(bundle, event);
  const { action = 'apply', objects: positions = [], awaited = [] } = stages[stage] ?? {};
  const at = (some: readonly number[]): InstalledObject[] =>
    some.flatMap((one) => objects[one] ?? []).map(asInstalled);
  if (!waits) {
    const replaced = replacedInPlace({ objects, stages }, stage);
    for (const one of positions.flatMap((position) => objects[position] ?? [])) {
      if (one.content.kind === 'Secret')
        await savePreviousSecret(cluster, one, await cluster.read(bundledRef(one)), { ...release, bundle });
      if (!replaced.includes(one)) await installObjects(cluster.api, action, [asInstalled(one)]);
      else if (action === 'apply') await replaceHook(cluster, one);
    }
    return at(awaited).map(({ label }) => label);
  }
  const lastExits = { ...(lastHeartbeatDetails() as Record<string, string> | undefined) };
  return pollCheck(cluster.access, async () => {
    const missing = await unreadyObjects(cluster.access.kubernetes, at(awaited), lastExits);
    sendHeartbeat(lastExits);
    if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`, 500);
    return [];
  });
}
