/** Fixtures for machines that exist in EC2 and in their zone's manifest, but have no certificates yet. */
import { CreateSecurityGroupCommand, CreateSubnetCommand, CreateVpcCommand } from '@aws-sdk/client-ec2';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { instanceHandler } from '../../activities/machine/instance-handlers.ts';
import { instanceProfileHandler, roleHandler } from '../../activities/iam/role-handlers.ts';
import type { MachineRole } from '../../domain/pki/facts.ts';
import type { Kind } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import type { Credential } from '../../domain/services/spec/credentials.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../domain/services/state/record.ts';
import { serviceSchema } from '../../domain/services/spec/service.ts';
import { iamRoleStep } from '../../domain/zone/steps/access-steps.ts';
import { planMachineInSlot } from '../../domain/zone/layout/layout.ts';
import { certificatesStep, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { manifestKey, withManifestEntry, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import type { Cloud } from './emulator.ts';
import { handlerRunner, uniqueOwner, retryActivity } from './run-handler.ts';

/** Creates machines of one role in a new zone. Returns the input of each one's certificate step, by slot. */
export async function createRecordedMachines(
  cloud: Cloud,
  bucket: string,
  zone: number,
  role: MachineRole,
  count: number,
  changes: Parameters<typeof activeZone>[0] = {},
) {
  const { ec2 } = cloud.clients;
  const manifest = activeZone({ ...changes, zone });
  const name = `${manifest.domain}-${role}`;
  const runner = handlerRunner('role', roleHandler(cloud.clients));
  const { id: roleId } = await runner.create({
    owner: uniqueOwner('role'),
    plan: { roleName: name, statements: [] },
  });
  const profiles = handlerRunner('instance-profile', instanceProfileHandler(cloud.clients));
  await profiles.create({ owner: uniqueOwner('profile'), plan: { profileName: name, roleName: name } });
  const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/16' }));
  const subnet = { VpcId: Vpc?.VpcId ?? '', CidrBlock: '172.16.0.0/17' };
  const { Subnet } = await ec2.send(new CreateSubnetCommand(subnet));
  const group = { VpcId: subnet.VpcId, GroupName: name, Description: 'test' };
  const { GroupId = '' } = await ec2.send(new CreateSecurityGroupCommand(group));
  const { operation } = uniqueOwner();
  const machines = [];
  let known: ZoneManifest = { ...manifest, operation };
  const note = (step: string, kind: Kind, ref: { readonly id: string }) =>
    (known = withManifestEntry(
      known,
      { step, kind, owner: uniqueOwner(step), plan: {}, ref },
      manifest.updatedAt,
    ));
  note(iamRoleStep(role), 'role', { id: roleId });
  for (let slot = 0; slot < count; slot++) {
    const { privateIp } = planMachineInSlot(manifest.spec, role, slot);
    const instances = handlerRunner('instance', instanceHandler(cloud.clients));
    const input = {
      owner: uniqueOwner('instance'),
      plan: {
        imageId: cloud.front.sourceImageId,
        instanceType: 't3.medium',
        userData: '#cloud-config\n',
        subnetId: Subnet?.SubnetId ?? '',
        securityGroupIds: [GroupId],
        publicIp: false,
        privateIp,
        profileName: name,
        shutdownBehavior: 'stop' as const,
        sourceDestCheck: true,
        metadataHopLimit: 1,
      },
    };
    // A new instance profile takes a while to reach EC2.
    const instance = await retryActivity((attempt) => instances.create(input, { attempt }));
    note(instanceStep(`${role}-${slot}`), 'instance', instance);
    const facts = {
      domain: manifest.domain,
      role,
      slot,
      instanceId: instance.id,
      privateIp,
      serviceCidr: manifest.spec.kubernetes.serviceCidr,
    };
    machines.push({
      owner: {
        ...uniqueOwner(certificatesStep(`${role}-${slot}`)),
        zone: manifest.zone,
        operation,
      },
      plan: {
        bucket,
        storePrefix: '',
        authorities: `zones/${manifest.zone}/pki`,
        roleId,
        instanceId: instance.id,
        role,
        facts,
      },
    });
  }
  const { signal } = new AbortController();
  const key = { bucket, key: manifestKey(manifest.zone) };
  await putObject(cloud.clients.s3, key, JSON.stringify(known), undefined, { signal });
  return machines;
}

/** Records signed certificates in the manifest, as the operation's next write would. */
export async function recordCertificates(
  { clients }: Cloud,
  { owner, plan }: { readonly owner: Owner; readonly plan: object },
  ref: { readonly id: string },
): Promise<void> {
  const { signal } = new AbortController();
  const name = { bucket: (plan as { bucket: string }).bucket, key: manifestKey(owner.zone ?? '') };
  const { manifest } = await readManifestOrThrow(clients.s3, name, signal);
  const entry = { step: owner.step, kind: 'machine-certificates', owner, plan, ref } as const;
  const noted = { ...withManifestEntry(manifest, entry, manifest.updatedAt), operation: 'another.later' };
  await putObject(clients.s3, name, JSON.stringify(noted), undefined, { signal });
}

/** The credentials of the services of `recordServices`, and those of their previous generation. */
export const [CREDENTIALS, FORMER_CREDENTIALS] = ['own', 'former'].map(
  (name) =>
    serviceSchema.parse({ service_credentials: [{ name, enable_server: false }] }).service_credentials,
) as [Credential[], Credential[]];

/**
 * Writes a services record that places each service on one EC2 instance.
 *
 * @param more additional fields for each service's spec
 * @param former record fields that describe its previous generation
 */
export async function recordServices(
  { clients: { s3 } }: Cloud,
  bucket: string,
  zone: string,
  services: Readonly<Record<string, string>>,
  more: object = { service_credentials: CREDENTIALS },
  former: object = { formerCredentials: [FORMER_CREDENTIALS] },
): Promise<void> {
  const { signal } = new AbortController();
  const key = manifestKey(zone);
  const { manifest } = await readManifestOrThrow(s3, { bucket, key }, signal);
  // Drop node admissions: these fixtures have no real plans for them.
  const made = manifest.made.filter(({ kind }) => kind !== 'node-admission');
  await putObject(s3, { bucket, key }, JSON.stringify({ ...manifest, made }), undefined, { signal });
  const { createdAt: at } = manifest;
  const containers = [{ name: 'app', image: 'app:1', port: 80 }];
  const spec = serviceSchema.parse({ containers, ...more });
  const recorded = Object.entries(services).map(([name, instanceId]) => [
    name,
    {
      spec,
      version: 'v',
      definition: { scheme: 'tcp', port: 80 },
      generations: [],
      operation: 'o',
      at,
      placement: { group: 'all', nodes: { 'worker-0': instanceId } },
      ...former,
    },
  ]);
  const record = { ...emptyServicesRecord(zone, at, at), services: Object.fromEntries(recorded) };
  await putObject(s3, { bucket, key: servicesRecordKey(zone) }, JSON.stringify(record), undefined, {
    signal,
  });
}
