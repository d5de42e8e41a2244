import { z } from 'zod';
import { parse } from '../../domain/input/parse.ts';
import { INGRESS_SETTINGS } from '../../domain/machines/ingress.ts';
import type { IngressPreview } from '../../domain/ingress/preview.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';

const input = z.strictObject({ zone: z.string().min(1), settings: INGRESS_SETTINGS.schema.optional() });

/** Lists the hosts that other `ingress` settings would open or close. Read-only, like the workflows in `inspect.ts`. */
export async function inspectIngressHosts(raw: unknown): Promise<IngressPreview> {
  const { zone, settings } = parse(input, raw, 'the input of ListIngressHosts');
  return scheduleReadOnlyActivity['ingress.preview'](
    { settings },
    {
      scheduleToStartTimeout: '15 seconds',
      startToCloseTimeout: '90 seconds',
      retry: { maximumAttempts: 1 },
      summary: `listing the hosts of the Ingresses in ${zone}`,
    },
    zone,
  );
}
