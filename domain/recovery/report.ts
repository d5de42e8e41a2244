/** What a recovery or a drill reports. Operation records keep it, so fields are added but never repurposed. */
import { z } from 'zod';
import { formatDuration } from '../durations.ts';

export const recoveryReportSchema = z.object({
  /** The zone that was built. */
  zone: z.string(),
  sourceZone: z.string(),
  backup: z.string(),
  backupStartedAt: z.string(),
  /** Numbers of Kubernetes objects. `refused` counts those that a user chose to continue without. */
  objects: z.object({ restored: z.number(), refused: z.number() }),
  /** The services that answered an HTTP request through the zone's router. */
  answered: z.array(z.string()),
  /** The services that take no plain HTTP request. Their instances passed their health checks and are routed. */
  routed: z.array(z.string()),
  /** In a drill: the services that ran without their AWS role or key. `problem` is absent if their pods stayed ready. */
  withoutAws: z.array(z.object({ service: z.string(), problem: z.string().optional() })).optional(),
  /** The time from the start of the zone's creation until its services answered. */
  recoveryMs: z.number(),
  phasesMs: z.object({ zone: z.number(), objects: z.number(), services: z.number() }),
});
export type RecoveryReport = z.output<typeof recoveryReportSchema>;

export const recoveryTimeText = ({ recoveryMs, phasesMs }: RecoveryReport): string =>
  `${formatDuration(recoveryMs)} (zone ${formatDuration(phasesMs.zone)}, objects ${formatDuration(phasesMs.objects)}, services ${formatDuration(phasesMs.services)})`;

export const recoveredContentLines = ({
  objects,
  answered,
  routed,
  withoutAws = [],
}: RecoveryReport): string[] => [
  `Kubernetes objects: ${objects.restored} restored${objects.refused === 0 ? '' : `, ${objects.refused} refused by the zone`}`,
  ...(answered.length + routed.length + withoutAws.length === 0
    ? ['no service was started, so none was checked']
    : []),
  ...(answered.length === 0 ? [] : [`answered through the router: ${answered.join(', ')}`]),
  ...(routed.length === 0 ? [] : [`healthy and routed, but sent no request: ${routed.join(', ')}`]),
  ...withoutAws.map(({ service, problem }) =>
    problem === undefined
      ? `${service} is ready without access to AWS, but was sent no request`
      : `${service} is not ready without access to AWS: ${problem}`,
  ),
];
