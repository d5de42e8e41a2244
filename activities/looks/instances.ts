import { DescribeInstancesCommand } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { orAbsent } from '../cloud/cloud-errors.ts';
import type { Clients } from '../cloud/clients.ts';
import type { EffectSettings } from '../frame/effect-types.ts';
import { asActivity } from '../frame/failures.ts';
import { isHost } from '../../domain/hosts.ts';

export interface InstanceState {
  readonly instanceId: string;
  readonly until: 'running' | 'stopped' | 'terminated';
}

export const instanceLooks = ({ ec2 }: Pick<Clients, 'ec2'>, { pollMs }: Pick<EffectSettings, 'pollMs'>) => ({
  /** Waits until the instance is in a state. One that was terminated meanwhile comes to no other. */
  'instance.state': asActivity('wait for instance', async ({ instanceId, until }: InstanceState) => {
    const abortSignal = Context.current().cancellationSignal;
    const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
    const answer = await orAbsent(ec2.send(command, { abortSignal }));
    const instance = answer?.Reservations?.[0]?.Instances?.[0];
    const state = instance?.State?.Name ?? (until === 'terminated' ? 'terminated' : 'not seen yet');
    const { Code: code = '', Message: reason = '' } = instance?.StateReason ?? {};
    if (state === until) return { state, code, reason };
    if (state === 'terminated' || state === 'shutting-down') {
      throw new ZonewrightError(
        'MachineFailed',
        `Cannot wait until instance "${instanceId}" is ${until}: it is ${state}: ${code} ${reason}`.trim(),
        { details: { instanceId, state, code } },
      );
    }
    throw new NotYet(`waiting until instance "${instanceId}" is ${until}: it is ${state}`, pollMs, { state });
  }),

  /** The state of an instance at this moment; one that EC2 has forgotten is `terminated`. */
  'instance.look': asActivity('look at instance', async ({ instanceId }: { readonly instanceId: string }) => {
    // Nobody can say for sure that it is off.
    if (isHost(instanceId)) return { state: 'running' as const };
    const abortSignal = Context.current().cancellationSignal;
    const command = new DescribeInstancesCommand({ InstanceIds: [instanceId] });
    const answer = await orAbsent(ec2.send(command, { abortSignal }));
    return { state: answer?.Reservations?.[0]?.Instances?.[0]?.State?.Name ?? 'terminated' };
  }),
});
