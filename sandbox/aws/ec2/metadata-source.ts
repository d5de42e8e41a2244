/** Supplies the instance metadata service with data from the proxy's records. */
import { ec2Principal } from '../../../domain/aws/partitions.ts';
import type { InstanceMetadata, MetadataSource, RoleCredentials } from '../../machines/model.ts';
import { trusts } from '../iam/access.ts';
import { parsePolicy } from '../iam/role-policies.ts';
import { AwsError } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import { xmlItems, xmlChild, xmlText, type XmlObject } from '../proxy/xml.ts';
import { userDataOf } from '../rules/instance-attributes.ts';
import { cidrBlocksOf } from './network-records.ts';

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instance-metadata-security-credentials.html */
const SESSION_SECONDS = 6 * 3600;
const RENEWED_BEFORE_MS = 10 * 60_000;
/** How long an instance's metadata is cached. A booting machine sends dozens of requests in a row. */
const CACHE_MS = 1000;

export class SimulatedInstanceMetadataSource implements MetadataSource {
  readonly #world: SimulatedAccount;
  readonly #facts = new Map<
    string,
    { readonly at: number; readonly facts: Promise<InstanceMetadata | undefined> }
  >();
  readonly #sessions = new Map<string, { readonly roleId: string; readonly credentials: RoleCredentials }>();

  constructor(world: SimulatedAccount) {
    this.#world = world;
  }

  facts(vpcId: string, privateIp: string): Promise<InstanceMetadata | undefined> {
    const key = `${vpcId} ${privateIp}`;
    const known = this.#facts.get(key);
    if (known !== undefined && Date.now() - known.at < CACHE_MS) return known.facts;
    const facts = this.#lookUp(vpcId, privateIp);
    this.#facts.set(key, { at: Date.now(), facts });
    return facts;
  }

  async credentials(instanceId: string): Promise<RoleCredentials | undefined> {
    const instance = await this.#describe({ 'InstanceId.1': instanceId });
    const profile = await this.#profile(instance);
    if (profile?.trustsEc2 !== true) return undefined;
    const known = this.#sessions.get(instanceId);
    const left = (known?.credentials.expiration.getTime() ?? 0) - Date.now();
    if (known?.roleId === profile.roleId && left > RENEWED_BEFORE_MS) return known.credentials;
    const role = { name: profile.roleName, id: profile.roleId };
    const credentials = this.#world.identities.openSession(
      role,
      instanceId,
      SESSION_SECONDS,
      xmlText(instance, 'vpcId'),
    );
    this.#sessions.set(instanceId, { roleId: profile.roleId, credentials });
    return credentials;
  }

  async #lookUp(vpcId: string, privateIp: string): Promise<InstanceMetadata | undefined> {
    const world = this.#world;
    const instance = await this.#describe({
      'Filter.1.Name': 'private-ip-address',
      'Filter.1.Value.1': privateIp,
      'Filter.2.Name': 'vpc-id',
      'Filter.2.Value.1': vpcId,
    });
    const id = xmlText(instance, 'instanceId');
    if (instance === undefined || id === undefined) return undefined;
    const subnetId = xmlText(instance, 'subnetId') ?? '';
    const [nic] = xmlItems(instance, 'networkInterfaceSet');
    const [subnets, vpcs, userData, profile] = await Promise.all([
      world.read('DescribeSubnets', { 'SubnetId.1': subnetId }),
      world.read('DescribeVpcs', { 'VpcId.1': vpcId }),
      userDataOf(world, id),
      this.#profile(instance),
    ]);
    const { isSpot, reclaimedAt } = world.instances.get(id) ?? {};
    const publicIp = xmlText(instance, 'ipAddress');
    const tags = xmlItems(instance, 'tagSet').map((tag) => [
      xmlText(tag, 'key') ?? '',
      xmlText(tag, 'value') ?? '',
    ]);
    return {
      instanceId: id,
      privateIp,
      subnetId,
      vpcId,
      region: world.region,
      accountId: world.accountId,
      imageId: xmlText(instance, 'imageId') ?? '',
      instanceType: xmlText(instance, 'instanceType') ?? '',
      rootDeviceName: xmlText(instance, 'rootDeviceName') ?? '',
      hostname: xmlText(instance, 'privateDnsName') ?? '',
      macAddress: xmlText(nic, 'macAddress') ?? '',
      interfaceId: xmlText(nic, 'networkInterfaceId') ?? '',
      subnetCidr: xmlText(xmlItems(subnets, 'subnetSet')[0], 'cidrBlock') ?? '',
      vpcCidrs: xmlItems(vpcs, 'vpcSet').flatMap(cidrBlocksOf),
      availabilityZone: xmlText(instance, 'placement', 'availabilityZone') ?? '',
      securityGroupNames: xmlItems(nic, 'groupSet').map((group) => xmlText(group, 'groupName') ?? ''),
      tags: Object.fromEntries(tags) as Record<string, string>,
      tagsInMetadata: xmlText(instance, 'metadataOptions', 'instanceMetadataTags') === 'enabled',
      ...(isSpot && { spot: { reclaimedAt } }),
      ...(publicIp === undefined ? {} : { publicIp }),
      ...(userData === undefined ? {} : { userData }),
      ...(profile === undefined ? {} : { instanceProfile: profile }),
    };
  }

  async #describe(params: Readonly<Record<string, string>>): Promise<XmlObject | undefined> {
    const found = await this.#world.read('DescribeInstances', params).catch((error: unknown) => {
      if (error instanceof AwsError && error.code === 'InvalidInstanceID.NotFound') return {};
      throw error;
    });
    return xmlItems(xmlItems(found, 'reservationSet')[0], 'instancesSet')[0];
  }

  async #profile(
    instance: XmlObject | undefined,
  ): Promise<{ arn: string; id: string; roleName: string; roleId: string; trustsEc2: boolean } | undefined> {
    const arn = xmlText(instance, 'iamInstanceProfile', 'arn');
    if (arn === undefined) return undefined;
    const InstanceProfileName = arn.split('/').at(-1) ?? '';
    try {
      const found = await this.#world.emulator.query('iam', 'GetInstanceProfile', { InstanceProfileName });
      const profile = xmlChild(found, 'InstanceProfile');
      const [role] = xmlItems(profile, 'Roles');
      if (role === undefined) return undefined;
      const id = xmlText(profile, 'InstanceProfileId') ?? '';
      const trust = parsePolicy(xmlText(role, 'AssumeRolePolicyDocument'));
      return {
        arn,
        id,
        roleName: xmlText(role, 'RoleName') ?? '',
        roleId: xmlText(role, 'RoleId') ?? '',
        trustsEc2: trusts(trust, xmlText(role, 'Arn') ?? '', [ec2Principal(this.#world.region)]),
      };
    } catch (error) {
      // The instance profile or role was deleted, so the machine no longer has credentials.
      if (error instanceof AwsError && error.code === 'NoSuchEntity') return undefined;
      throw error;
    }
  }
}
