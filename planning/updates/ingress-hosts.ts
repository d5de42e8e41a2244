/** Lists the hosts that a change of `ingress` makes reachable, for the plans of `zone update` and `zone upgrade`. */
import type { RequestDependencies } from '../sources.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { ClientError } from '../../connections/errors.ts';
import { ingressSettingsOf } from '../../domain/zone/layout/machine-config.ts';
import { type IngressPreview, previewLines } from '../../domain/ingress/preview.ts';
import { contestedHosts, hostsBelowOthersWildcards } from '../../domain/ingress/claim-order.ts';
import type { IngressSettings } from '../../domain/machines/ingress.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printable } from '../../domain/text/printable.ts';

/** Returns the reason, or nothing, if the zone cannot answer. */
async function queryPreview(
  sources: RequestDependencies,
  zone: string,
  settings: IngressSettings | undefined,
): Promise<IngressPreview | string | undefined> {
  // Imported here, because it loads the Temporal client, which most plans do not need.
  const { runQueryWorkflow } = await import('../zones/inspect.ts');
  const client = await sources.temporal();
  const input = { zone, settings };
  return runQueryWorkflow<IngressPreview>(client, 'ListIngressHosts', input, 2 * MINUTE).catch(reasonOf);
}

/**
 * Returns lines for the plan. An old zone that cannot be asked must not be kept from being replaced.
 *
 * @param keepsOrder true if the Ingresses are restored from a backup, in the order of their claims
 * @throws {ClientError} if two namespaces ask for the same host
 */
export async function assertHostsKeepOwners(
  sources: RequestDependencies,
  { zone, spec: old }: ZoneManifest,
  spec: ZoneSpec,
  keepsOrder: boolean,
): Promise<string[]> {
  const settings = ingressSettingsOf(spec);
  if (old.ingress === undefined || settings === undefined) return [];
  const [kept, off] = await Promise.all([settings, undefined].map((one) => queryPreview(sources, zone, one)));
  if (typeof kept !== 'object' || typeof off !== 'object')
    return [`note: ${zone} did not say whether two namespaces ask for the same host`];
  const contested = contestedHosts(kept);
  const risk = (found: readonly string[]): string =>
    `the new zone could give a host to another namespace. ${printable(found.slice(0, 5).join('; '))}`;
  const sharing = `the host under "ingress.sharedHosts" in the new zone's file`;
  if (contested.length > 0)
    throw new ClientError('refused', `Cannot upgrade zone "${zone}": ${risk(contested)}`, {
      expectation: `one namespace for each host, or ${sharing}`,
    });
  // Such an upgrade works if the host's application comes before the wildcard's, so it is not refused.
  const below = keepsOrder ? [] : hostsBelowOthersWildcards(off.closed, settings.sharedHosts);
  return below.length === 0 ? [] : [`warning: ${risk(below)}. Pass --carry-objects, or list ${sharing}`];
}

/** @throws {ClientError} if the change can publish hosts, and the zone cannot list them */
export async function ingressHostLines(
  sources: RequestDependencies,
  manifest: ZoneManifest,
  spec: ZoneSpec,
): Promise<string[]> {
  const { zone } = manifest;
  if (isEqualJson(manifest.spec.ingress, spec.ingress)) return [];
  const refusal = (reason: string, expectation: string): ClientError =>
    new ClientError('refused', `Cannot list the hosts that "ingress" makes reachable in ${zone}: ${reason}`, {
      expectation,
    });
  const preview = await queryPreview(sources, zone, ingressSettingsOf(spec));
  if (typeof preview === 'object') return previewLines(preview).map(printable);
  if (spec.ingress === undefined) return ['no Ingress is served any longer'];
  throw refusal(preview ?? "the zone's Temporal worker is not responding", 'a running border and API server');
}
