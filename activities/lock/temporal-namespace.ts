import { HeadObjectCommand } from '@aws-sdk/client-s3';
import type { Client } from '@temporalio/client';
import { notOfNow } from '../../domain/lock/epoch.ts';
import type { AdmissionRequest, Holder, Holding, Life } from '../../domain/lock/leases.ts';
import { operationFolder } from '../../domain/store/operation-text.ts';
import type { Clients } from '../cloud/aws/clients.ts';
import { orAbsent } from '../cloud/aws/errors.ts';

/**
 * Id of the namespace that a client works in: each Temporal has another, and a restored database the one that it had. Asked
 * for each time, since another server may answer at the same address.
 */
export async function namespaceOf({ workflowService, options }: Client): Promise<string> {
  const { namespaceInfo } = await workflowService.describeNamespace({ namespace: options.namespace });
  return namespaceInfo?.id ?? '';
}

interface Closing {
  readonly holders: readonly Holder[];
  /** How long after its record an operation closes, at most. */
  readonly closingMs: number;
}

/** What the zone store knows better than a Temporal whose database is an older one, or whose histories somebody resets. */
export const formerTimes = ({ s3 }: Pick<Clients, 's3'>, temporal: Client, bucket: string) => {
  /** When an operation wrote its record, which it does at its end. */
  const endOf = async (operation: string, abortSignal: AbortSignal): Promise<Date | undefined> => {
    const record = new HeadObjectCommand({ Bucket: bucket, Key: `${operationFolder(operation)}1.json` });
    return (await orAbsent(s3.send(record, { abortSignal })))?.LastModified;
  };
  return {
    /** Why an operation never comes in; undefined where it may. */
    async whyNever(holding: Holding, request: AdmissionRequest, signal: AbortSignal) {
      const why = notOfNow(holding, request, await namespaceOf(temporal));
      if (why !== undefined || !(await endOf(request.operation, signal))) return why;
      return `this operation has ended already; its history was reset, or Temporal's database is an older one`;
    },

    /**
     * Operations that are at work as Temporal says it, and have written their record, are lost. Only who holds the zone is
     * given time to close: who merely asks would be given a lease in that time.
     */
    async withEnded(lives: ReadonlyMap<string, Life>, { holders, closingMs }: Closing, signal: AbortSignal) {
      const open = [...lives].flatMap(([operation, life]) => (life === 'at work' ? [operation] : []));
      const ends = await Promise.all(open.map((operation) => endOf(operation, signal)));
      const isClosing = (operation: string, end: Date) =>
        holders.some((holder) => holder.operation === operation) && Date.now() - end.getTime() <= closingMs;
      const lost = open.filter((operation, n) => ends[n] !== undefined && !isClosing(operation, ends[n]));
      return new Map([...lives, ...lost.map((operation) => [operation, 'lost'] as const)]);
    },
  };
};
