/** `zonewright zone show` and `zone list`. Import this file lazily: it loads the AWS and Temporal clients. */
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { formatTable } from '../../../planning/text/table.ts';
import { readZoneOverview } from '../../overview/zone.ts';
import type { Output } from '../../terminal/output.ts';
import { formatZoneOverview } from '../../terminal/zone.ts';
import { warnUnreadableDocument } from '../../unreadable.ts';
import { readEnvironmentRecord } from '../../../planning/zones/environment.ts';
import { findZone } from '../../../planning/zones/find-zone.ts';
import { listZoneManifests } from '../../../planning/zones/zone-manifests.ts';
import { listAttachedClusters } from '../../../planning/etcd/attached-clusters.ts';
import type { AttachedCluster } from '../../../domain/attached-cluster.ts';
import { isBackupOnlyContext } from '../../../domain/context.ts';

export interface ZoneShowOptions {
  readonly parts?: boolean;
  readonly svg?: boolean;
}

export async function printZone(
  output: Output,
  name: string,
  { parts, svg }: ZoneShowOptions,
): Promise<void> {
  const context = loadContext();
  const manifest = await findZone(name, context);
  const overview = await readZoneOverview(context, manifest);
  const document = { ...manifest, ...overview, format: 'zone/1' } as const;
  if (svg === true) {
    const { drawZone } = await import('../../pictures/zone.ts');
    return output.result(document, drawZone(manifest, overview));
  }
  const rows = manifest.made.map(({ step, kind, ref }) => [step, kind, ref?.id ?? 'pending']);
  const resources = parts === true ? ['', formatTable(['step', 'kind', 'id'], rows)] : [];
  output.result(document, [formatZoneOverview(manifest, overview), ...resources].join('\n'));
}

export async function listZones(output: Output, { all }: { all?: boolean }): Promise<void> {
  const context = loadContext();
  const { bucket } = context.store;
  const [manifests, record, attached] = await withAws(context, (aws) =>
    Promise.all([
      listZoneManifests(aws, bucket, warnUnreadableDocument),
      readEnvironmentRecord(aws, bucket),
      listAttachedClusters(aws, bucket, warnUnreadableDocument),
    ]),
  );
  const zones = manifests
    .filter(({ state }) => all === true || state !== 'destroyed')
    .map((manifest) => ({ ...summary(manifest), promoted: manifest.zone === record?.promoted }));
  const rows = zones.map(({ zone, domain, state, promoted, drillOf, imageId, parts, updatedAt }) => [
    zone,
    domain,
    [
      state,
      ...promotionText(promoted, record?.shares?.[zone]),
      ...(drillOf ? [`drill of ${drillOf}`] : []),
    ].join(', '),
    imageId,
    String(parts),
    updatedAt.slice(0, 19),
  ]);
  const head = ['zone', 'domain', 'state', 'image', 'resources', 'changed (UTC)'];
  const tables = [
    ...(rows.length > 0 ? [formatTable(head, rows)] : []),
    ...(attached.length > 0 ? [attachedTable(attached)] : []),
  ];
  output.result(
    { format: 'zones/1', zones, ...(attached.length > 0 && { attached }) },
    tables.join('\n\n') || (isBackupOnlyContext(context) ? NO_CLUSTERS : NO_ZONES),
  );
}

const NO_ZONES = 'No zones; create one with "zonewright zone create"';
const NO_CLUSTERS = 'No clusters; attach one with "zonewright etcd attach"';

const attachedTable = (clusters: readonly AttachedCluster[]): string =>
  formatTable(
    ['attached cluster', 'host', 'snapshots', 'attached (UTC)'],
    clusters.map(({ name, host, snapshotsEncrypted, attachedAt }) => [
      name,
      host,
      snapshotsEncrypted ? 'encrypted' : 'not encrypted',
      attachedAt.slice(0, 19),
    ]),
  );

const promotionText = (promoted: boolean, share: number | undefined): string[] =>
  share === undefined ? (promoted ? ['promoted'] : []) : [`promoted for ${share} %`];

const summary = (manifest: ZoneManifest) => {
  const { zone, domain, state, imageId, made: resources, createdAt, updatedAt, operation } = manifest;
  return {
    zone,
    domain,
    state,
    imageId,
    parts: resources.length,
    createdAt,
    updatedAt,
    operation: operation ?? null,
    ...(manifest.facts?.drill && { drillOf: manifest.facts.drill.of }),
  };
};
