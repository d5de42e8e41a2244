/** Works out which entries of `resources` an update applies, and which objects it deletes. */
import { hash } from 'node:crypto';
import { dirname } from 'node:path';
import { withAws } from '../../connections/aws.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { InvalidInput, ZonewrightError } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';
import { parseRenderedResources } from '../../domain/store/migrations/rendered-resources.ts';
import {
  formatObjectCountsByKind,
  renderedResourcesKey,
  type InitialResourceSource,
  type KubernetesObject,
  type RenderedResources,
} from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  DELETIONS_NAME,
  documentThatDeletes,
  findObsoleteObjects,
  type ObsoleteObjects,
} from '../../domain/zone/kubernetes/resource-changes.ts';
import { redactChartValues } from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { RenderedManifestOrChart } from '../../domain/zone/kubernetes/resource-stages.ts';
import type { SettingsRequest } from '../../domain/zone/spec/settings-request.ts';
import { changedSettingKeys } from '../../domain/plans/zone/update-settings.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { uploadResourceSecrets } from '../secrets/resource-secrets.ts';
import {
  renderInitialResources,
  uploadInitialResources,
  type RenderedResourceEntry,
} from '../zones/initial-resources.ts';
import { withDownloadedPrivateCharts } from '../zones/private-charts.ts';
import type { RequestDependencies } from '../sources.ts';

export interface UpdatedZoneFile {
  readonly file: string;
  /** The spec as the file has it, with all chart values and credentials. */
  readonly written: ZoneSpec;
  /** The spec as it will be stored. */
  readonly spec: ZoneSpec;
}

export interface ResourcesUpdate {
  /** The spec without the values of charts that turned out to contain Secrets. */
  readonly spec: ZoneSpec;
  readonly change: NonNullable<SettingsRequest['resources']>;
  readonly lines: readonly string[];
  /** Uploads what the operation reads from the zone store. */
  readonly provide: () => Promise<void>;
}

/**
 * Returns `undefined` if the update leaves the zone's resources as they are.
 *
 * @param reapply names of entries to apply even if they seem unchanged
 * @throws {InvalidInput} if an entry cannot be rendered
 */
export async function prepareResourcesUpdate(
  sources: RequestDependencies,
  manifest: ZoneManifest,
  zoneFile: UpdatedZoneFile,
  reapply: readonly string[],
): Promise<ResourcesUpdate | undefined> {
  const { spec, file } = zoneFile;
  const entries = spec.resources ?? [];
  assertEntriesExist(entries, reapply, file);
  const pending = manifest.settingsUpdate?.resources;
  const isAsked =
    pending !== undefined ||
    reapply.length > 0 ||
    changedSettingKeys(manifest.spec, spec).includes('resources');
  if (!isAsked && !entries.some((entry) => isComparedByContent(manifest, entry))) return undefined;
  const rendered = await render(sources, zoneFile).catch((error: unknown) => {
    // An update of something else must not fail because a file has moved or a chart repository is down.
    if (isAsked || !(error instanceof Error)) throw error;
    sources.progress(`warning: "resources" are left as they are: ${error.message}`);
    return undefined;
  });
  if (rendered === undefined) return undefined;
  const forced = [...reapply, ...(pending?.apply ?? []).map(({ name }) => name)];
  const changed = rendered.filter((one) => forced.includes(one.name) || hasChanged(manifest, spec, one));
  return isAsked || changed.length > 0 ? planChange(sources, manifest, zoneFile, changed) : undefined;
}

function assertEntriesExist(
  entries: readonly InitialResourceSource[],
  reapply: readonly string[],
  file: string,
): void {
  const names = entries.map(({ name }) => name);
  const expected = `the name of an entry of "resources": ${names.join(', ') || 'there is none'}`;
  const issues = reapply.flatMap((value) =>
    names.includes(value) ? [] : [{ path: '--reapply', value, expected }],
  );
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

const named = <T extends { readonly name: string }>(
  all: readonly T[] | undefined,
  name: string,
): T | undefined => all?.find((one) => one.name === name);

/**
 * Whether another rendering means that the user has edited the entry's files. It does not for a URL, whose content may
 * move on by itself, or for an entry that release 0.2.0 rendered in its own way.
 */
const isComparedByContent = (
  { facts }: ZoneManifest,
  { name, path, chart }: InitialResourceSource,
): boolean =>
  named(facts?.resources, name)?.stages !== undefined && !/^(oci|https?):\/\//.test(path ?? chart ?? '');

function hasChanged(manifest: ZoneManifest, spec: ZoneSpec, { name, digest }: RenderedResources): boolean {
  const stored = named(manifest.facts?.resources, name);
  if (stored === undefined || stored.digest === digest) return stored === undefined;
  const entry = named(spec.resources, name);
  const isEdited = !isEqualJson(entry ?? null, named(manifest.spec.resources, name) ?? null);
  return isEdited || (entry !== undefined && isComparedByContent(manifest, entry));
}

/** Renders all entries, because each sees the namespaces and APIs of the earlier ones. */
function render(
  { tool }: RequestDependencies,
  { written, file }: UpdatedZoneFile,
  upgrades: readonly string[] = [],
): Promise<RenderedResourceEntry[]> {
  const helm = {
    program: () => tool('helm'),
    kubernetesVersion: written.kubernetes.version,
    upgrades,
  };
  return withDownloadedPrivateCharts(written.resources ?? [], (entries) =>
    renderInitialResources(entries, dirname(file), helm),
  );
}

const summaryOf = ({ name, digest, kinds, stages }: RenderedResources): RenderedResources => ({
  name,
  digest,
  kinds,
  stages,
});

/** @param changed the entries to apply, rendered as for a new zone. Later updates compare with that rendering. */
async function planChange(
  sources: RequestDependencies,
  manifest: ZoneManifest,
  zoneFile: UpdatedZoneFile,
  changed: readonly RenderedResourceEntry[],
): Promise<ResourcesUpdate> {
  const { context } = sources;
  const { spec } = zoneFile;
  const stored = manifest.facts?.resources ?? [];
  const pending = manifest.settingsUpdate?.resources;
  const added = changed.flatMap(({ name }) =>
    !named(stored, name) || pending?.added.includes(name) ? [name] : [],
  );
  const upgrades = changed.flatMap(({ name }) =>
    named(spec.resources, name)?.chart && !added.includes(name) ? [name] : [],
  );
  const upgraded = upgrades.length === 0 ? [] : await render(sources, zoneFile, upgrades);
  const applied = changed.map((one) =>
    upgrades.includes(one.name) ? (named(upgraded, one.name) ?? one) : one,
  );
  const unchanged = stored.filter(({ name }) => named(spec.resources, name) && !named(changed, name));
  const former = formerRenderings(manifest, unchanged);
  const obsolete = findObsoleteObjects(await readDocuments(sources, former), [
    ...(await readDocuments(sources, unchanged)),
    ...[...changed, ...applied].map(({ text }) => parseRenderedResources(text)),
  ]);
  const steps = [...applied, ...deletionOf(obsolete.deleted)];
  const rendered = (spec.resources ?? []).flatMap(
    ({ name }) => named([...changed, ...unchanged], name) ?? [],
  );
  return {
    spec: withoutValuesOfSecretCharts(spec, applied),
    change: { rendered: rendered.map(summaryOf), apply: steps.map(summaryOf), former, added },
    lines: describeChange(manifest, spec, { applied, added, ...obsolete }),
    provide: () =>
      withAws(context, async (aws) => {
        await uploadResourceSecrets(aws, context.store.bucket, manifest.zone, applied);
        await uploadInitialResources(
          aws,
          context.store.bucket,
          [...new Set([...changed, ...steps])],
          manifest.zone,
        );
      }),
  };
}

/** Every rendering that may have put objects into the cluster, except those that stay as they are. */
function formerRenderings(
  { facts, settingsUpdate }: ZoneManifest,
  unchanged: readonly RenderedResources[],
): RenderedResources[] {
  const { former = [], apply = [] } = settingsUpdate?.resources ?? {};
  const all = [...former, ...(facts?.resources ?? []), ...apply].filter(
    (one) => !unchanged.includes(one) && one.name !== DELETIONS_NAME,
  );
  return [...new Map(all.map((one) => [one.digest, one])).values()];
}

const readDocuments = (
  { context }: RequestDependencies,
  all: readonly RenderedResources[],
): Promise<RenderedManifestOrChart[]> =>
  withAws(context, (aws) =>
    Promise.all(
      all.map(async ({ name, digest }) => {
        const key = renderedResourcesKey(digest);
        const text = await readObjectText(aws, context.store.bucket, key);
        if (text !== undefined) return parseRenderedResources(text);
        throw new ZonewrightError(
          'Conflict',
          `Cannot tell which objects "${name}" has: "${context.store.bucket}/${key}" is missing; restore an earlier version of that S3 object`,
        );
      }),
    ),
  );

function deletionOf(objects: readonly KubernetesObject[]): RenderedResourceEntry[] {
  if (objects.length === 0) return [];
  const document = documentThatDeletes(objects);
  const text = stringifyExactJson(document);
  const summary = {
    name: DELETIONS_NAME,
    digest: hash('sha256', text),
    kinds: {},
    stages: document.stages.length,
  };
  return [{ ...summary, text }];
}

function withoutValuesOfSecretCharts(spec: ZoneSpec, applied: readonly RenderedResourceEntry[]): ZoneSpec {
  const resources = spec.resources?.map((entry) =>
    named(applied, entry.name)?.secrets === undefined ? entry : redactChartValues(entry),
  );
  return resources === undefined ? spec : { ...spec, resources };
}

interface Change extends ObsoleteObjects {
  readonly applied: readonly RenderedResourceEntry[];
  readonly added: readonly string[];
}

function describeChange({ spec: before }: ZoneManifest, spec: ZoneSpec, change: Change): string[] {
  const { applied, added, deleted, kept } = change;
  const label = ({ kind, metadata }: KubernetesObject) => `${kind} ${metadata.name}`;
  const withSecrets = applied.filter(
    ({ name, secrets }) =>
      secrets !== undefined && !added.includes(name) && named(spec.resources, name)?.chart,
  );
  const lines = [
    ...applied.map(
      (one) => `${added.includes(one.name) ? '+' : '±'} ${one.name}: ${formatObjectCountsByKind(one)}`,
    ),
    ...(before.resources ?? []).flatMap(({ name }) => (named(spec.resources, name) ? [] : [`− ${name}`])),
    ...(deleted.length === 0 ? [] : [`deleted from the cluster: ${deleted.map(label).join(', ')}`]),
    ...(kept.length === 0 ? [] : [`left in the cluster: ${kept.map(label).join(', ')}`]),
    ...withSecrets.map(describeSecrets),
  ];
  return ['resources:', ...(lines.length === 0 ? ['no object changes'] : lines).map((line) => `  ${line}`)];
}

function describeSecrets({
  name,
  generated: { kept, renewed } = { kept: [], renewed: [] },
}: RenderedResourceEntry): string {
  return [
    `the Secrets of ${name} are overwritten`,
    ...(kept.length === 0 ? [] : [`these generated values stay: ${kept.join(', ')}`]),
    ...(renewed.length === 0 ? [] : [`these are generated again: ${renewed.join(', ')}`]),
  ].join('; ');
}
