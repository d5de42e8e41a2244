/** Lists the hosts that a change of `ingress` makes reachable, for the plans of `zone update` and `zone upgrade`. */
import type { RequestDependencies } from '../sources.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { ClientError } from '../../connections/errors.ts';
import { withAws } from '../../connections/aws.ts';
import { findMachineReleaseVersions } from '../zones/releases.ts';
import { zoneMigrationCommandLine } from '../../domain/zone/state/border-needs.ts';
import { ingressSettingsOf } from '../../domain/zone/layout/machine-config.ts';
import { type IngressPreview, previewLines } from '../../domain/ingress/preview.ts';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { printable } from '../../domain/text/printable.ts';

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
  // An older border would also register a new border without the etcd user of its ingress controller.
  const machines = await withAws(sources.context, (aws) => findMachineReleaseVersions(aws, manifest));
  const old = machines.find(({ activities }) => activities?.includes('ingress.preview') === false);
  if (old)
    throw refusal(
      `${old.machine} runs zonewright ${old.release}`,
      `"${zoneMigrationCommandLine(zone)}" first, or a zone file without "ingress"`,
    );
  // Imported here, because it loads the Temporal client, which most plans do not need.
  const { runQueryWorkflow } = await import('../zones/inspect.ts');
  const input = { zone, settings: ingressSettingsOf(spec) };
  const preview = await runQueryWorkflow<IngressPreview>(
    await sources.temporal(),
    'ListIngressHosts',
    input,
    2 * MINUTE,
  ).catch(reasonOf);
  if (typeof preview === 'object') return previewLines(preview).map(printable);
  if (spec.ingress === undefined) return ['no Ingress is served any longer'];
  throw refusal(preview ?? "the zone's Temporal worker is not responding", 'a running border and API server');
}
