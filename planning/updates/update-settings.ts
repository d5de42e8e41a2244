/** The checks and the part of the plan for an update of `monitoring`, `alerts`, `https`, `signIn`, `resources` or the zone proxy. */
import { withAws, type AwsClients } from '../../connections/aws.ts';
import { borderTemporalEndpoint, type ZonewrightContext } from '../../connections/contexts.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { assertServicesAllowSettings } from '../../domain/plans/service/needed-settings.ts';
import type { ZoneState } from '../../domain/services/state/zone-state.ts';
import type { SettingsRequest } from '../../domain/zone/spec/settings-request.ts';
import { changedSettingKeys } from '../../domain/plans/zone/update-settings.ts';
import type { CloudRole } from '../../domain/zone/spec/cloud-roles.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { findVerifiedImage } from '../images/catalog.ts';
import { findZoneImage } from '../images/source-image.ts';
import { assertTemporalTlsTrusted } from '../account/temporal-identity.ts';
import type { RequestDependencies } from '../sources.ts';
import { prepareResourcesUpdate, type UpdatedZoneFile } from './update-resources.ts';
import { settingChangeLines } from './update-settings-text.ts';
import { readZoneStateForManifest } from '../zones/zone-state.ts';
import { ingressHostLines } from './ingress-hosts.ts';

export interface SettingsOptions {
  /** Connect the borders to the context's zone proxy. */
  readonly zoneProxy?: boolean | undefined;
  /** Names of entries of `resources` to apply even if they seem unchanged. */
  readonly reapply?: readonly string[] | undefined;
}

export interface PreparedSettings {
  /** The spec to store. */
  readonly spec: ZoneSpec;
  readonly request: SettingsRequest;
  /** True if the settings need an image from the zone's recipe, although the update would otherwise keep the image. */
  readonly needsImage: boolean;
  /** Reads the zone's recorded services, at most once. */
  readonly zoneState: () => Promise<ZoneState>;
  /** Lines of the plan that describe the changes. */
  readonly lines: readonly string[];
  /** Lines that are shown even if nothing changes. */
  readonly notes: readonly string[];
  readonly provide: () => Promise<void>;
}

/**
 * @param keepsImage true unless the zone file or the command asks for another image
 * @throws {InvalidInput} if the change would break a service, or the zone's image cannot support it
 */
export async function prepareSettingsUpdate(
  sources: RequestDependencies,
  manifest: ZoneManifest,
  zoneFile: UpdatedZoneFile,
  { zoneProxy = false, reapply = [], keepsImage }: SettingsOptions & { readonly keepsImage: boolean },
): Promise<PreparedSettings> {
  const { context } = sources;
  let state: Promise<ZoneState> | undefined;
  const zoneState = () =>
    (state ??= withAws(context, (aws) => readZoneStateForManifest(aws, context.store.bucket, manifest)));
  await assertServicesAllowSettings(manifest, zoneFile.spec, zoneState);
  await assertControllersUnused(sources, manifest, zoneFile);
  const resources = await prepareResourcesUpdate(sources, manifest, zoneFile, reapply);
  const spec = resources?.spec ?? zoneFile.spec;
  const temporal = zoneProxy ? await changedZoneProxy(context, manifest) : undefined;
  const needsImage = await withAws(context, (aws) =>
    needsNewImage(aws, manifest, { ...zoneFile, spec }, keepsImage),
  );
  const keptImages = needsImage
    ? [...(manifest.keptImages ?? []), manifest.imageId]
    : manifest.keptImages && (keepsImage ? undefined : []);
  return {
    spec,
    request: {
      ...(temporal && { temporal }),
      ...(keptImages && { keptImages }),
      ...(resources && { resources: resources.change }),
    },
    needsImage,
    zoneState,
    lines: [
      ...(await settingChangeLines(manifest, spec, temporal, zoneState)),
      ...(await ingressHostLines(sources, manifest, spec)),
      ...(resources?.lines ?? []),
      ...(needsImage
        ? ['the settings need a new image; only borders, and machines that are replaced anyway, get it']
        : []),
    ],
    notes: zoneProxy ? [] : otherZoneProxyNotes(context, manifest),
    provide: async () => resources?.provide(),
  };
}

/** @throws {InvalidInput} if the borders would not trust the certificate of the context's zone proxy */
async function changedZoneProxy(
  context: ZonewrightContext,
  { facts }: ZoneManifest,
): Promise<SettingsRequest['temporal']> {
  const temporal = borderTemporalEndpoint(context);
  if (isEqualJson(temporal, facts?.temporal ?? null)) return undefined;
  await assertTemporalTlsTrusted(context);
  return temporal;
}

/** An update does not follow the context by itself: one user's outdated context would disconnect the zone. */
function otherZoneProxyNotes(context: ZonewrightContext, { facts }: ZoneManifest): string[] {
  if (context.zoneProxy === undefined || facts === undefined) return [];
  const note = (what: string) => [
    `note: context "${context.name}" has another zone proxy ${what} than the zone; add --zone-proxy to connect the borders to it`,
  ];
  if (context.zoneProxy.address !== facts.temporal.address) return note('address');
  try {
    return borderTemporalEndpoint(context).authority === facts.temporal.authority ? [] : note('CA');
  } catch {
    // The CA file is not on this computer, and this update does not need it.
    return [];
  }
}

/** @throws {InvalidInput} if the update removes the `role` of a controller whose volumes or load balancers are in use */
export async function assertControllersUnused(
  sources: RequestDependencies,
  { zone, spec: before }: ZoneManifest,
  { spec, file }: Pick<UpdatedZoneFile, 'spec' | 'file'>,
): Promise<void> {
  const rolesOf = ({ resources = [] }: ZoneSpec): CloudRole[] => resources.flatMap(({ role }) => role ?? []);
  const removed = new Set(rolesOf(before).filter((role) => !rolesOf(spec).includes(role)));
  if (removed.size === 0) return;
  const { tryListClusterResources } = await import('../zones/destruction-impact.ts');
  const made = await tryListClusterResources(sources, zone);
  const issues = [...removed].flatMap((role) => {
    const [count, what] =
      role === 'ebs-csi'
        ? [made?.volumes, 'PersistentVolumes']
        : [made?.loadBalancers, 'Services of type LoadBalancer'];
    const found = count ?? "unknown, because the zone's Temporal worker is not responding";
    const expected = `an entry with "role: ${role}" while the cluster has ${what} (now: ${found})`;
    return count === 0 ? [] : [{ path: 'resources', value: `no "role: ${role}"`, expected }];
  });
  if (issues.length > 0) throw new InvalidInput(file, issues);
}

/** @throws {InvalidInput} if the image cannot support the settings, and the zone file has no recipe for another */
async function needsNewImage(
  aws: AwsClients,
  manifest: ZoneManifest,
  { spec, file }: UpdatedZoneFile,
  keepsImage: boolean,
): Promise<boolean> {
  const turnedOn = changedSettingKeys(manifest.spec, spec).filter((key) => key !== 'resources' && spec[key]);
  if (turnedOn.length === 0) return false;
  const { id, digest, recipe } = spec.image;
  const imageId = keepsImage
    ? manifest.imageId
    : (id ?? (digest && (await findVerifiedImage(aws, { recipeDigest: digest }))?.id));
  if (imageId === undefined) return false;
  const image = await findZoneImage(aws, imageId, spec);
  if (!('expected' in image)) return false;
  if (recipe !== undefined) return true;
  const remedy = 'name a new image, or a recipe, under "image"';
  throw new InvalidInput(file, [{ path: 'image', value: imageId, expected: `${image.expected}; ${remedy}` }]);
}
