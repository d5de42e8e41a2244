import { z } from 'zod';
import { parse } from '../../domain/input/parse.ts';
import { kindsRemovedBy, type RemovedApiUses } from '../../domain/objects/removed-apis.ts';
import { kubernetesVersion } from '../../domain/zone/spec/fields.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';

const input = z.strictObject({
  zone: z.string().min(1),
  version: kubernetesVersion,
  /** The private IP addresses of the directors. */
  directors: z.array(z.ipv4()),
});

/** Lists a zone's uses of the APIs that a Kubernetes version removes. Read-only, like the workflows in `inspect.ts`. */
export async function inspectRemovedApis(raw: unknown): Promise<RemovedApiUses> {
  const { zone, version, directors } = parse(input, raw, 'the input of ListRemovedApiUses');
  const servers = directors.map((address) => `https://${address}:6443`);
  return scheduleReadOnlyActivity['apis.removed'](
    { version, kinds: kindsRemovedBy(version), servers },
    {
      scheduleToStartTimeout: '15 seconds',
      startToCloseTimeout: '90 seconds',
      retry: { maximumAttempts: 1 },
      summary: `finding the uses of APIs that Kubernetes ${version} removes`,
    },
    zone,
  );
}
