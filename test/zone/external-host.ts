/** A plain Debian machine outside EC2, and the connection between it and a zone's VPC. */
import {
  AuthorizeSecurityGroupIngressCommand,
  CreateNetworkInterfaceCommand,
  CreateSecurityGroupCommand,
  DeleteNetworkInterfaceCommand,
  DeleteSecurityGroupCommand,
  ModifyNetworkInterfaceAttributeCommand,
} from '@aws-sdk/client-ec2';
import { cpSync, readFileSync } from 'node:fs';
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { awsProxy } from '../system/cli.ts';
import { inside, nsenterCommand, withEc2, type Machine } from '../system/machines.ts';

export const HOST_ADDRESS = '192.168.10.5';

export interface ExternalHost extends Machine {
  /** Copies a folder to `/root` on the host. */
  copy(folder: string): void;
  /** Runs a shell command as root. */
  run(command: string): Promise<string>;
  /** Deletes the host and its connection. */
  remove(): Promise<void>;
}

/** Boots a host behind a network interface in the zone's VPC. That interface stands for the VPC end of a VPN. */
export async function bootExternalHost(domain: string): Promise<ExternalHost> {
  const subnet = (await awsProxy().inventory()).find(
    ({ kind, tags }) => kind === 'subnet' && tags['Name'] === `${domain}-public-c`,
  );
  const { GroupId, interfaceId } = await createVpnInterface(subnet?.parent, subnet?.id);
  await awsProxy().bootHost(interfaceId, HOST_ADDRESS);
  const host = {
    id: interfaceId.replace('eni-', 'host-'),
    interfaceId,
    privateIp: HOST_ADDRESS,
    publicIp: undefined,
  };
  return {
    ...host,
    copy: (folder) =>
      cpSync(folder, `/proc/${nsenterCommand(host)[1][1]}/root/root/${basename(folder)}`, {
        recursive: true,
      }),
    run: (command) =>
      inside(host, 'env', '-i', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin', 'sh', '-ec', command),
    remove: async () => {
      await awsProxy().removeHosts();
      await withEc2(async (ec2) => {
        await ec2.send(new DeleteNetworkInterfaceCommand({ NetworkInterfaceId: interfaceId }));
        await ec2.send(new DeleteSecurityGroupCommand({ GroupId }));
      });
    },
  };
}

const createVpnInterface = (VpcId: string | undefined, SubnetId: string | undefined) =>
  withEc2(async (ec2) => {
    const { GroupId = '' } = await ec2.send(
      new CreateSecurityGroupCommand({ VpcId, GroupName: 'vpn', Description: 'vpn' }),
    );
    await ec2.send(
      new AuthorizeSecurityGroupIngressCommand({
        GroupId,
        IpPermissions: [{ IpProtocol: '-1', IpRanges: [{ CidrIp: '0.0.0.0/0' }] }],
      }),
    );
    const { NetworkInterface: { NetworkInterfaceId = '' } = {} } = await ec2.send(
      new CreateNetworkInterfaceCommand({ SubnetId, Groups: [GroupId] }),
    );
    await ec2.send(
      new ModifyNetworkInterfaceAttributeCommand({ NetworkInterfaceId, SourceDestCheck: { Value: false } }),
    );
    return { GroupId, interfaceId: NetworkInterfaceId };
  });

/** Returns the one-time token of a join or genesis script. */
export const tokenIn = (script: string): string =>
  /"token": "([0-9a-f]{64})"/.exec(readFileSync(script, 'utf8'))?.[1] ??
  assert.fail(`${script} has no token`);
