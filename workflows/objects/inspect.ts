/** Read-only workflows that let clients ask a zone's border about Kubernetes objects. */
import { z } from 'zod';
import { parse } from '../../domain/input/parse.ts';
import type { UserObjects } from '../../domain/objects/summary.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';

/** Lists the objects that users created in a zone, for the plan of its upgrade. */
export async function inspectUserObjects(raw: unknown): Promise<UserObjects> {
  const { zone } = parse(z.strictObject({ zone: z.string().min(1) }), raw, 'the input of ListUserObjects');
  return scheduleReadOnlyActivity['objects.ofUsers'](
    {},
    {
      scheduleToStartTimeout: '15 seconds',
      startToCloseTimeout: '90 seconds',
      retry: { maximumAttempts: 1 },
      summary: `listing the objects that users created in ${zone}`,
    },
    zone,
  );
}
