/** Offers to request a higher quota, so that AWS can decide while the control plane is installed. */
import { findOpenQuotaRequest, requestQuota, type QuotaName } from '../../connections/service-quotas.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { ControlPlaneAccount } from './installer.ts';

export type AskUser = (question: string) => Promise<boolean>;

export interface MissingQuota {
  readonly name: QuotaName;
  /** What the quota limits, e.g. `VPCs`. */
  readonly what: string;
  readonly present: number;
  readonly wanted: number;
}

/** Returns what the user should know about the request, or undefined if there is no request. */
export async function offerQuotaRequest(
  { aws, context }: ControlPlaneAccount,
  { name, what, present, wanted }: MissingQuota,
  ask: AskUser | undefined,
): Promise<string | undefined> {
  // If the requests cannot be listed, AWS still refuses a second open one.
  const open = await findOpenQuotaRequest(aws, context, name).catch(() => undefined);
  if (open !== undefined)
    return `a request for ${open} is already open${open < wanted ? ', so request the rest once AWS has answered it' : ''}`;
  const question = `The quota of ${what} in ${context.aws.region} is ${present}. Request ${wanted} from AWS now, at no charge?`;
  if (!(await ask?.(question))) return undefined;
  try {
    await requestQuota(aws, context, name, wanted);
    return 'that request is now filed, and AWS can take days to answer it';
  } catch (error) {
    return error instanceof Error && error.name === 'ResourceAlreadyExistsException'
      ? 'a request is already open'
      : `cannot file that request: ${reasonOf(error)}`;
  }
}
