/** Saves a Secret before a chart's manifests overwrite it. The old value may be a generated key of which no file has a copy. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import { holdsChart, installsChart, isReleaseSecret } from '../../domain/applications/charts.ts';
import { mapAt } from '../../domain/applications/references.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { printable } from '../../domain/text/printable.ts';
import { isKubernetesSecret } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { withoutContent } from '../cloud/kubernetes/objects-api.ts';
import { bundledRef, RECORDS_NAMESPACE, type ApplicationCluster, type LiveObject } from './cluster.ts';
import { formerInstaller } from './objects.ts';

const PREVIOUS_LABEL = 'zonewright.dev/previous-secret-of';

function hasChartLabels({ content }: BundledObject): boolean {
  const labels = mapAt(content, 'metadata.labels');
  return (
    'helm.sh/chart' in labels || [labels['app.kubernetes.io/managed-by'], labels['heritage']].includes('Helm')
  );
}

export interface Manifests {
  readonly bundle: readonly BundledObject[];
  readonly isRollback: boolean;
}

/**
 * The keys whose values must be saved. Other values come from the user's files, or are in the chart's previous revision.
 * A rollback can lead to an earlier installation, whose generated values do not fit today's data.
 */
export function overwrittenKeys(
  one: BundledObject,
  live: LiveObject | undefined,
  { bundle, isRollback }: Manifests,
): string[] {
  const { content } = one;
  if (!live || !isKubernetesSecret(content) || isReleaseSecret(content)) return [];
  const isTakenOver = formerInstaller(content, live) !== undefined;
  const wanted = mapAt(content, 'data');
  const keys = Object.entries(mapAt(live, 'data')).flatMap(([key, value]) =>
    value !== '' && (key in wanted ? wanted[key] !== value : isTakenOver) ? key : [],
  );
  const isPiped = !holdsChart(bundle) && bundle.some(hasChartLabels);
  const replacesChart = isTakenOver && (holdsChart(bundle) || formerInstaller(content, live) === 'Helm');
  const rollsChartBack = isRollback && holdsChart(bundle);
  return isPiped || replacesChart || rollsChartBack || installsChart(bundle) ? keys : [];
}

export async function savePreviousSecret(
  cluster: ApplicationCluster,
  one: BundledObject,
  live: LiveObject | undefined,
  manifests: Manifests,
): Promise<void> {
  if (!live || overwrittenKeys(one, live, manifests).length === 0) return;
  const { name, uid, resourceVersion } = live.metadata;
  const metadata = {
    name: `previous-${name.slice(0, 200)}-${sha256Hex(`${uid} ${resourceVersion}`).slice(0, 10)}`,
    labels: { [PREVIOUS_LABEL]: cluster.application },
    annotations: { 'zonewright.dev/original': `${one.namespace}/${name}` },
  };
  await cluster.api
    .create({ apiVersion: 'v1', kind: 'Secret', metadata, data: live['data'] }, RECORDS_NAMESPACE)
    .catch((error: unknown) => Promise.reject(withoutContent(error)));
}

export function noteOnOverwrittenKeys(
  { application }: ApplicationCluster,
  one: BundledObject,
  keys: readonly string[],
  { bundle, isRollback }: Manifests,
): string {
  const what = `${keys.join(', ')} in ${objectLabel(bundledRef(one))}`;
  const copies = `"kubectl get secrets --namespace ${RECORDS_NAMESPACE} --selector ${PREVIOUS_LABEL}=${application}"`;
  if (isRollback)
    return printable(
      `the rollback puts back earlier values for ${what}. Pods will be locked out of data that needs the present ones, which stay in ${copies}`,
    );
  const remedy = holdsChart(bundle)
    ? 'give the chart the old values'
    : 'give "service apply" the chart itself, which can then look up the old values';
  return printable(
    `the chart has new values for ${what}. If it generates them, pods will be locked out of data that needs the old ones: ${remedy}. The old values stay in ${copies}`,
  );
}
