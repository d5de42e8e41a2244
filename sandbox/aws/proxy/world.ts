/** The state of the simulated AWS account, shared by all proxy rules. */
import type { LimitFunction } from 'p-limit';
import type { Machines } from '../../machines/model.ts';
import type { Network, SandboxAddresses } from '../../network/model.ts';
import type { Emulator } from './emulator.ts';
import type { Identities } from '../iam/identity.ts';
import type { ImageStore } from '../ec2/images.ts';
import type { Instances } from '../ec2/instances.ts';
import type { NatGateways } from '../ec2/nat-gateways.ts';
import type { NetworkMirror } from '../ec2/network-mirror.ts';
import type { AwsDelays, AwsProfile, Quotas, AccountPlan } from './profiles.ts';
import type { Route53 } from '../route53/service.ts';
import type { XmlObject } from './xml.ts';
import type { LoadBalancerNodeStarter } from '../../balancer/model.ts';
import type { Capacity } from '../ec2/capacity.ts';

export interface SimulatedAccount {
  readonly region: string;
  readonly accountId: string;
  readonly addresses: SandboxAddresses;
  readonly profile: AwsProfile;
  readonly delays: AwsDelays;
  readonly quotas: Quotas;
  readonly plan: AccountPlan;
  readonly capacity: Capacity;
  readonly emulator: Emulator;
  readonly identities: Identities;
  readonly images: ImageStore;
  readonly instances: Instances;
  readonly network: Network;
  readonly machines: Machines;
  readonly startBalancer: LoadBalancerNodeStarter;
  readonly mirror: NetworkMirror;
  readonly route53: Route53;
  /** Serializes changes to EC2 records, so that code holding the lock sees a consistent view. */
  readonly ec2Lock: LimitFunction;
  readonly natGateways: NatGateways;
  /** Runs an EC2 call as the administrator, through the proxy's rules. For a change, the caller holds `ec2Lock`. */
  readonly read: (action: string, params?: Readonly<Record<string, string>>) => Promise<XmlObject>;
}
