import type { DeleteObjectsCommandInput } from '@aws-sdk/client-s3';
import type { MiddlewareStack } from '@smithy/types';
import { mayChange } from '../mutation-guard.ts';

/** What AWS's APIs call their requests that change nothing. */
const LOOKS = /^(Describe|Get|List|Head|Decrypt|GenerateDataKey)/;

export interface Client {
  readonly middlewareStack: Pick<MiddlewareStack<object, object>, 'add'>;
}

/** Lets a client ask before each request that changes something, as the last thing before it is sent. */
export function asking<C extends Client>(client: C): C {
  client.middlewareStack.add(
    (next, { commandName = '' }) =>
      async (args) => {
        const { Key, Delete } = args.input as Partial<DeleteObjectsCommandInput> & { readonly Key?: string };
        const keys = Delete?.Objects?.map((one) => one.Key) ?? [Key];
        if (!LOOKS.test(commandName))
          for (const key of keys) await mayChange(commandName.replace(/Command$/, ''), key);
        return next(args);
      },
    { name: 'askBeforeChange', step: 'deserialize', priority: 'low' },
  );
  return client;
}
