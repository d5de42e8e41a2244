/** Runs the Helm hooks of an application, with the installer of the zone file's `resources`. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import type { Release } from '../../domain/applications/release.ts';
import { NotYet } from '../../domain/errors.ts';
import { hooksOfEvent } from '../../domain/zone/kubernetes/helm-hooks.ts';
import { runsToCompletion } from '../../domain/zone/kubernetes/readiness.ts';
import { planHookStages, type ApplyStage } from '../../domain/zone/kubernetes/resource-stages.ts';
import { installObjects, unreadyObjects, type InstalledObject } from '../cloud/kubernetes/installer.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { bundledRef, type ApplicationCluster } from './cluster.ts';
import { savePreviousSecret } from './previous-secrets.ts';
import { asInstalled } from './objects.ts';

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
    for (const one of positions.flatMap((position) => objects[position] ?? []))
      if (one.content.kind === 'Secret')
        await savePreviousSecret(cluster, one, await cluster.read(bundledRef(one)), { ...release, bundle });
    await installObjects(cluster.api, action, at(positions));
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
