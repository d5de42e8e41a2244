import type { PlanOf } from '../../domain/resources/index.ts';
import { GATE_SECRETS_REQUEST_ID, gateSecretNames } from '../../domain/services/state/gate-secrets.ts';
import { currentServicesRecord } from '../../domain/services/plan/zone-state.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { readZoneServices } from '../cloud/store/services.ts';
import { deliverSecrets } from './service-secrets.ts';

/**
 * Delivers to a border the secrets that services' metric gates use. The secret names come from the services record,
 * which machines cannot modify.
 */
export async function deliverMetricGateSecrets(
  clients: Pick<Clients, 's3' | 'kms'>,
  zone: string,
  plan: PlanOf<'machine-certificates'>,
  signal: AbortSignal,
): Promise<void> {
  if (plan.role !== 'border') return;
  const { manifest, stored } = await readZoneServices(clients.s3, { bucket: plan.bucket, zone }, signal);
  const specs = Object.values(currentServicesRecord(manifest, stored?.record).services).map(
    ({ spec }) => spec,
  );
  const secrets = gateSecretNames(specs).map((name) => ({ name, mode: '0400' }));
  await deliverSecrets(clients, plan, [{ id: GATE_SECRETS_REQUEST_ID, secrets }], signal);
}
