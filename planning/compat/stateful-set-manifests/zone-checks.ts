/** Asks a zone whether it can run the pods of services from manifests. */
import { ClientError } from '../../../connections/errors.ts';
import { isRoll, type ServiceChange } from '../../../domain/plans/service/change.ts';
import { isOlderRelease } from '../../../domain/release.ts';
import { zoneMigrationCommandLine } from '../../../domain/zone/state/supported-machines.ts';
import type { RequestDependencies } from '../../sources.ts';
import { runQueryWorkflow } from '../../zones/inspect.ts';
import { machineReleasesOf } from '../../services/applications-in-zone.ts';
import type { PodCheck } from '../../../domain/compat/stateful-set-manifests.ts';

/** The first release whose machines register and roll pods from manifests. */
const SINCE = '0.4.0';

/** Returns notes for the plan. @throws {ClientError} if a machine is too old, or the API server refuses a pod template */
export async function checkManifestsInZone(
  sources: RequestDependencies,
  zone: string,
  changes: readonly ServiceChange[],
): Promise<string[]> {
  const deployments = changes
    .filter(isRoll)
    .flatMap(({ spec: { from } }) =>
      from ? { name: from.name, namespace: from.namespace, template: from.template } : [],
    );
  if (deployments.length === 0) return [];
  if (changes.some(({ spec, former }) => spec.from && !former)) await assertMachinesAreRecent(sources, zone);
  const checks = await runQueryWorkflow<PodCheck[]>(await sources.temporal(), 'LookAtPodTemplates', {
    zone,
    deployments,
  });
  if (checks === undefined)
    return [`note: ${zone} is not responding, so its API server has not validated the pod templates yet`];
  const refusals = deployments.flatMap(({ name }, at) =>
    checks[at]?.refusal ? `Deployment "${name}": ${checks[at].refusal}` : [],
  );
  if (refusals.length > 0)
    throw new ClientError(
      'usage',
      `The API server of ${zone} refuses the pods of ${refusals.join('; and of ')}`,
    );
  return deployments
    .filter((_, at) => checks[at]?.exists)
    .map(
      ({ name, namespace }) =>
        `note: Deployment "${name}" already runs in ${zone}, and keeps its pods until "kubectl delete deployment ${name} --namespace ${namespace}"`,
    );
}

async function assertMachinesAreRecent(sources: RequestDependencies, zone: string): Promise<void> {
  const machines = await machineReleasesOf(sources, zone);
  const old = machines.find(
    ({ machine, release }) => !machine.startsWith('director') && isOlderRelease(release ?? '', SINCE),
  );
  if (old)
    throw new ClientError(
      'refused',
      `Cannot roll Kubernetes manifests in ${zone}: ${old.machine} runs zonewright ${old.release}`,
      {
        expectation: `borders and worker nodes of ${SINCE} or later; give them a new image with "zonewright zone update" or "${zoneMigrationCommandLine(zone)}"`,
      },
    );
}
