import { DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { isDeepStrictEqual } from 'node:util';
import { ZonewrightError } from '../../domain/errors.ts';
import { externalHostsSetting } from '../../domain/machines/host-relay.ts';
import { monitoringSetting } from '../../domain/machines/monitoring.ts';
import { networkPolicySetting } from '../../domain/machines/network-policy.ts';
import type { MachineFacts } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import {
  certificateAuthoritiesFolder,
  instanceProfileStep,
  iamRoleStep,
} from '../../domain/zone/steps/access-steps.ts';
import { formerSettingsOfInstance } from '../../domain/zone/layout/former-settings.ts';
import { parseMachineName } from '../../domain/zone/layout/machine-names.ts';
import { planExistingMachine } from '../../domain/zone/layout/layout.ts';
import { certificatesStep, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import {
  isWriterOf,
  manifestKey,
  resourceRefsByStep,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { isExternalHostId } from '../../domain/hosts.ts';
import { requireOutput } from '../../domain/plan.ts';
import { ingressSetting } from '../../domain/machines/ingress.ts';

type Plan = PlanOf<'machine-certificates'>;

/**
 * Verifies the machine identity in a plan against the zone manifest and EC2. The plan cannot be trusted, because
 * any client that can reach Temporal can call the signing activity.
 *
 * @returns the zone's manifest
 * @throws {ZonewrightError} `ForeignResource` describing the mismatch
 */
export async function verifyMachineIdentity(
  { ec2, s3 }: Pick<WorkerAwsClients, 'ec2' | 's3'>,
  plan: Plan,
  { zone = '', operation, step }: Owner,
  signal: AbortSignal,
): Promise<ZoneManifest> {
  const { manifest } = await readManifestOrThrow(s3, { bucket: plan.bucket, key: manifestKey(zone) }, signal);
  if (!isWriterOf(manifest, operation))
    throw foreign(plan, `zone "${zone}" is held by operation "${manifest.operation ?? ''}"`);
  const { profileName, ...expected } = expectedIdentity(manifest, step, plan);
  const { roleId, authorities, role, facts } = plan;
  if (!isDeepStrictEqual({ roleId, authorities, role, facts }, expected))
    throw foreign(plan, `the certificate request does not match the manifest of zone "${zone}"`);
  // A non-EC2 host cannot be looked up. It can only have uploaded its CSRs with its join token, from its own address.
  const isGenesisHost = role === 'director' && plan.instanceId === manifest.facts?.genesis?.id;
  if (isExternalHostId(plan.instanceId) && (role === 'worker' || isGenesisHost)) return manifest;
  const command = new DescribeInstancesCommand({ InstanceIds: [plan.instanceId] });
  const { Reservations = [] } = await ec2.send(command, { abortSignal: signal });
  const instance = Reservations[0]?.Instances?.[0];
  const profile = instance?.IamInstanceProfile?.Arn?.split('/').at(-1);
  if (instance?.PrivateIpAddress !== expected.facts.privateIp || profile !== profileName)
    throw foreign(
      plan,
      `EC2 reports address "${instance?.PrivateIpAddress ?? 'none'}" and instance profile "${profile ?? 'none'}"`,
    );
  return manifest;
}

/** Derives from the manifest the expected identity of the machine that a certificates step belongs to. */
function expectedIdentity(manifest: ZoneManifest, step: string, plan: Plan) {
  const { zone, domain, facts, made } = manifest;
  // A machine that an update has yet to replace keeps the certificates of its own settings.
  const { spec } = formerSettingsOfInstance(manifest, plan.instanceId) ?? manifest;
  const name = /^machines\/([^/]+)\//.exec(step)?.[1] ?? '';
  const machine = parseMachineName(name);
  const refs = resourceRefsByStep(made);
  const instanceId = refs.get(instanceStep(name))?.id;
  if (machine === undefined || step !== certificatesStep(name) || instanceId !== plan.instanceId)
    throw foreign(plan, `the manifest of zone "${zone}" does not list the instance for step "${step}"`);
  const { role, slot } = machine;
  const privateIp =
    isExternalHostId(instanceId) && role === 'worker'
      ? requireOutput(refs, instanceStep(name), 'privateIp')
      : planExistingMachine({ spec, facts }, role, slot).privateIp;
  const { serviceCidr } = spec.kubernetes;
  return {
    roleId: refs.get(iamRoleStep(role))?.id,
    profileName: refs.get(instanceProfileStep(role))?.['profileName'],
    authorities: certificateAuthoritiesFolder({ facts: plan, zone }),
    role,
    facts: {
      domain,
      role,
      slot,
      instanceId,
      privateIp,
      serviceCidr,
      ...monitoringSetting(spec),
      ...externalHostsSetting(spec),
      ...networkPolicySetting(role, spec.kubernetes),
      ...ingressSetting(role, spec),
    } satisfies MachineFacts,
  };
}

const foreign = ({ instanceId }: Plan, because: string): ZonewrightError =>
  new ZonewrightError('ForeignResource', `Cannot sign for instance "${instanceId}": ${because}`);
