import { DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { isDeepStrictEqual } from 'node:util';
import { ZonewrightError } from '../../domain/errors.ts';
import { hostsFact } from '../../domain/machines/host-relay.ts';
import { monitoringFact } from '../../domain/machines/monitoring.ts';
import type { MachineFacts } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { authoritiesFolder, profileStep, roleStep } from '../../domain/zone/steps/access-steps.ts';
import { machineNamed } from '../../domain/zone/layout/machine-names.ts';
import { placeMachine } from '../../domain/zone/layout/layout.ts';
import { certificatesStep, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey, refsOf, type ZoneManifest } from '../../domain/zone/state/manifest.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { mustReadManifest } from '../cloud/store/manifests.ts';
import { isHost } from '../../domain/hosts.ts';
import { mustRef } from '../../domain/plan.ts';

type Plan = PlanOf<'machine-certificates'>;

/**
 * Returns when a machine is what a plan says that it is: by the zone's manifest, which the operation holds, and by EC2.
 * Whoever can reach the signer can ask for anything; certificates say what is so.
 *
 * @throws {ZonewrightError} `ForeignResource` naming what is otherwise
 */
export async function mustBeMachine(
  { ec2, s3 }: Pick<Clients, 'ec2' | 's3'>,
  plan: Plan,
  { zone = '', operation, step }: Owner,
  signal: AbortSignal,
): Promise<void> {
  const { manifest } = await mustReadManifest(s3, { bucket: plan.bucket, key: manifestKey(zone) }, signal);
  if (manifest.operation !== operation)
    throw foreign(plan, `zone "${zone}" is held by "${manifest.operation ?? ''}"`);
  const { profileName, ...known } = knownOf(manifest, step, plan);
  const { roleId, authorities, role, facts } = plan;
  if (!isDeepStrictEqual({ roleId, authorities, role, facts }, known))
    throw foreign(plan, `the manifest of zone "${zone}" knows it otherwise`);
  // Only who has come with its token, from its address, can have asked.
  if (isHost(plan.instanceId) && role === 'worker') return;
  const command = new DescribeInstancesCommand({ InstanceIds: [plan.instanceId] });
  const { Reservations = [] } = await ec2.send(command, { abortSignal: signal });
  const instance = Reservations[0]?.Instances?.[0];
  const profile = instance?.IamInstanceProfile?.Arn?.split('/').at(-1);
  if (instance?.PrivateIpAddress !== known.facts.privateIp || profile !== profileName)
    throw foreign(
      plan,
      `EC2 has it at "${instance?.PrivateIpAddress ?? 'no address'}" with profile "${profile ?? 'none'}"`,
    );
}

/** What the manifest says of the machine whose certificates a step makes. */
function knownOf({ zone, domain, spec, made }: ZoneManifest, step: string, plan: Plan) {
  const name = /^machines\/([^/]+)\//.exec(step)?.[1] ?? '';
  const machine = machineNamed(name);
  const refs = refsOf(made);
  const instanceId = refs.get(instanceStep(name))?.id;
  if (machine === undefined || step !== certificatesStep(name) || instanceId !== plan.instanceId)
    throw foreign(plan, `in the manifest of zone "${zone}" it is not that of step "${step}"`);
  const { role, slot } = machine;
  const privateIp =
    isHost(instanceId) && role === 'worker'
      ? mustRef(refs, instanceStep(name), 'privateIp')
      : placeMachine(spec, role, slot).privateIp;
  const { serviceCidr } = spec.kubernetes;
  return {
    roleId: refs.get(roleStep(role))?.id,
    profileName: refs.get(profileStep(role))?.['profileName'],
    authorities: authoritiesFolder({ facts: plan, zone }),
    role,
    facts: {
      domain,
      role,
      slot,
      instanceId,
      privateIp,
      serviceCidr,
      ...monitoringFact(spec),
      ...hostsFact(spec),
    } satisfies MachineFacts,
  };
}

const foreign = ({ instanceId }: Plan, because: string): ZonewrightError =>
  new ZonewrightError('ForeignResource', `Cannot sign for instance "${instanceId}": ${because}`);
