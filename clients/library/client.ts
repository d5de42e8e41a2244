/** The objects that `connect()` and `loadPayloadCodec()` return. */
import { z } from 'zod';
import { loadContext } from '../../connections/contexts.ts';
import { loadPayloadCodec } from '../../connections/payloads/keys.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { parse } from '../../domain/input/parse.ts';
import { operations } from '../../domain/operations.ts';
import { currentUserIdentity } from '../runs/actor.ts';
import { listOperations } from '../../planning/runs/operations.ts';
import type { ConnectOptions, ListedOperation, ListFilter, PayloadCodec, Zonewright } from './api.ts';
import { asLibraryCall, LibraryConnection } from './connection.ts';
import { callbackSchema, publicOperation } from './operation.ts';
import { createPlan } from './plan.ts';

const connectOptionsSchema = z.strictObject({
  context: z.string().min(1).optional(),
  actor: z.string().min(1).optional(),
  onMessage: callbackSchema.optional(),
});

const listFilterSchema = z.strictObject({
  zone: z.string().min(1).optional(),
  type: z.enum(Object.keys(operations)).optional(),
  all: z.boolean().optional(),
  limit: z.number().int().min(1).default(100),
});

const ignore = (): void => undefined;

export async function openClient(options: ConnectOptions): Promise<Zonewright> {
  await asLibraryCall(ignore, async () => parse(connectOptionsSchema, options, 'the options of connect()'));
  const { onMessage = ignore } = options;
  const connection = await asLibraryCall(onMessage, async () => {
    const actor = options.actor ?? currentUserIdentity();
    const context = loadContext(options.context);
    return new LibraryConnection({ context, client: await connectTemporal(context) }, actor, onMessage);
  });
  return {
    plan: (type, input) => connection.call(() => createPlan(connection, type, input)),
    operation: (id) => publicOperation(connection, id),
    list: (filter = {}) => connection.call(() => list(connection, filter)),
    close: () => connection.close(),
  };
}

export const openPayloadCodec = (options: Pick<ConnectOptions, 'context'>): Promise<PayloadCodec> =>
  asLibraryCall(ignore, async () => {
    const schema = connectOptionsSchema.pick({ context: true });
    return loadPayloadCodec(loadContext(parse(schema, options, 'the options of loadPayloadCodec()').context));
  });

async function list({ session }: LibraryConnection, filter: ListFilter): Promise<ListedOperation[]> {
  const found = await listOperations(session.client, parse(listFilterSchema, filter, 'the filter of list()'));
  return found.map(({ operation, type, zone, actor, state, startedAt, endedAt }) => ({
    id: operation,
    type,
    ...(zone === undefined ? {} : { zone }),
    ...(actor === undefined ? {} : { actor }),
    state,
    startedAt,
    ...(endedAt === undefined ? {} : { endedAt }),
  }));
}
