import { scheduleActivity } from '@temporalio/workflow';
import { accessRequestSchema, type Pass } from '../../domain/access.ts';
import { parse } from '../../domain/input/parse.ts';
import { QUEUES } from '../../domain/queues.ts';

/**
 * Lets a person into a zone for an hour. No operation: who looks after a zone waits for none that works on it, and what was given
 * is written down by who signs.
 */
export async function letIn(raw: unknown): Promise<Pass> {
  const request = parse(accessRequestSchema, raw, 'the input of LetIn');
  return scheduleActivity<Pass>('access.grant', [request], {
    taskQueue: QUEUES.pki,
    startToCloseTimeout: '15 seconds',
    scheduleToCloseTimeout: '18 seconds',
    summary: `letting somebody into ${request.zone}`,
  });
}
