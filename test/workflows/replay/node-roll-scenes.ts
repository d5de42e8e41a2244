/** Records a roll of a cluster's nodes. */
import { Client, Connection } from '@temporalio/client';
import { ROLL, startServedRoll } from '../../node-roll/served-roll.ts';
import { recordLatest } from './histories.ts';

export async function recordNodeRoll(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const { operator, user } = await startServedRoll(stack);
  await user.run(ROLL);
  const connection = stack.adopt(await Connection.connect({ address: operator.addresses.temporal }), (one) =>
    one.close(),
  );
  await recordLatest(new Client({ connection }), 'NodeRoll-completed');
}
