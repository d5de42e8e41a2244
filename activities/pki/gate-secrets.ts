import type { PlanOf } from '../../domain/resources/index.ts';
import {
  REQUEST_ID_FOR_METRIC_GATE_SECRETS,
  secretNamesUsedByMetricGates,
} from '../../domain/services/state/gate-secrets.ts';
import { currentServicesRecord } from '../../domain/services/state/zone-state.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readZoneServices } from '../cloud/store/services.ts';
import { deliverSecrets } from './service-secrets.ts';

/**
 * Delivers to a border the secrets that services' metric gates use. The secret names come from the services record,
 * which machines cannot modify.
 */
export async function deliverMetricGateSecrets(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  zone: string,
  plan: PlanOf<'machine-certificates'>,
  signal: AbortSignal,
): Promise<void> {
  if (plan.role !== 'border') return;
  const { manifest, stored } = await readZoneServices(clients.s3, { bucket: plan.bucket, zone }, signal);
  const specs = Object.values(currentServicesRecord(manifest, stored?.record).services).map(
    ({ spec }) => spec,
  );
  const secrets = secretNamesUsedByMetricGates(specs).map((name) => ({ name, mode: '0400' }));
  await deliverSecrets(clients, plan, [{ id: REQUEST_ID_FOR_METRIC_GATE_SECRETS, secrets }], signal);
}
