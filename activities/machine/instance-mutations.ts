import {
  RebootInstancesCommand,
  StopInstancesCommand,
  TerminateInstancesCommand,
  StartInstancesCommand,
} from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';

export const instanceMutations = ({ ec2 }: Pick<WorkerAwsClients, 'ec2'>) => ({
  /** Stops an instance. By default the stop is forced, because the instance would not respond to a graceful shutdown. */
  'instance.switch-off': asActivity(
    'stop the instance',
    async ({ instanceId, isGraceful }: { readonly instanceId: string; readonly isGraceful?: boolean }) => {
      const abortSignal = Context.current().cancellationSignal;
      // With `Force` alone, EC2 still waits for a graceful shutdown until its timeout.
      const manner = { Force: !isGraceful, SkipOsShutdown: !isGraceful };
      await ec2.send(new StopInstancesCommand({ InstanceIds: [instanceId], ...manner }), { abortSignal });
    },
  ),

  'instance.switch-on': asActivity(
    'start the instance',
    async ({ instanceId }: { readonly instanceId: string }) => {
      const abortSignal = Context.current().cancellationSignal;
      await ec2.send(new StartInstancesCommand({ InstanceIds: [instanceId] }), { abortSignal });
    },
  ),

  /** Cuts off an unresponsive spot instance, which EC2 cannot stop. */
  'instance.terminate': asActivity(
    'terminate the instance',
    async ({ instanceId }: { readonly instanceId: string }) => {
      const abortSignal = Context.current().cancellationSignal;
      await ec2.send(new TerminateInstancesCommand({ InstanceIds: [instanceId] }), { abortSignal });
    },
  ),

  /** Reboots instances. Not idempotent: callers must tolerate a second reboot on retry. */
  'instances.reboot': asActivity(
    'reboot instances',
    async ({ instanceIds }: { readonly instanceIds: readonly string[] }) => {
      const abortSignal = Context.current().cancellationSignal;
      await ec2.send(new RebootInstancesCommand({ InstanceIds: [...instanceIds] }), { abortSignal });
    },
  ),
});
