import { WorkflowFailedError, type Client } from '@temporalio/client';
import { MINUTE } from '../../domain/durations.ts';
import type { UserObjects } from '../../domain/objects/summary.ts';
import { runQueryWorkflow } from './inspect.ts';

/**
 * Lists the Kubernetes objects that users created in a zone, which an upgrade would leave behind. Returns `undefined`
 * if the zone does not respond.
 */
export const queryUserObjects = (client: Client, zone: string): Promise<UserObjects | undefined> =>
  runQueryWorkflow<UserObjects>(client, 'ListUserObjects', { zone }, 2 * MINUTE).catch((error: unknown) => {
    if (error instanceof WorkflowFailedError) return undefined;
    throw error;
  });
