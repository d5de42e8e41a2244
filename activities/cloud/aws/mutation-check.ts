import type { DeleteObjectsCommandInput } from '@aws-sdk/client-s3';
import type { MiddlewareStack } from '@smithy/types';
import { assertMayMutate } from '../mutation-guard.ts';

/** Name prefixes of read-only AWS actions. */
const READ_ONLY_ACTIONS = /^(Describe|Get|List|Head|Decrypt|GenerateDataKey)/;

export interface SdkClient {
  readonly middlewareStack: Pick<MiddlewareStack<object, object>, 'add'>;
}

/** Makes an AWS client verify, immediately before each mutating request, that the running activity may send it. */
export function withMutationCheck<C extends SdkClient>(client: C): C {
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const { Key, Delete } = args.input as Partial<DeleteObjectsCommandInput> & { readonly Key?: string };
        const keys = Delete?.Objects?.map((one) => one.Key) ?? [Key];
        if (!READ_ONLY_ACTIONS.test(commandName))
          for (const key of keys) await assertMayMutate(commandName.replace(/Command$/, ''), key);
        return next(args);
      },
    { name: 'askBeforeChange', step: 'deserialize', priority: 'low' },
  );
  return client;
}
