import { RebootInstancesCommand, StopInstancesCommand } from '@aws-sdk/client-ec2';
import { Context } from '@temporalio/activity';
import type { Clients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';

export const instanceMutations = ({ ec2 }: Pick<Clients, 'ec2'>) => ({
  /** Switches off a machine that would not hear a request to halt. */
  'instance.switch-off': asActivity(
    'switch off instance',
    async ({ instanceId }: { readonly instanceId: string }) => {
      const abortSignal = Context.current().cancellationSignal;
      await ec2.send(new StopInstancesCommand({ InstanceIds: [instanceId], Force: true }), { abortSignal });
    },
  ),

  /** Boots machines again. A repeat boots them once more, which nobody may mind who asks for it. */
  'instances.reboot': asActivity(
    'reboot instances',
    async ({ instanceIds }: { readonly instanceIds: readonly string[] }) => {
      const abortSignal = Context.current().cancellationSignal;
      await ec2.send(new RebootInstancesCommand({ InstanceIds: [...instanceIds] }), { abortSignal });
    },
  ),
});
