/** Describes why an API server refused an object, without its message, which can quote the object's content. */
import type { ApiException } from '@kubernetes/client-node';
import { z } from 'zod';
import { truncate } from '../../domain/text/truncate.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';

export interface Refusal {
  readonly status: number;
  readonly text: string;
}

const statusSchema = z.object({
  reason: z.string().optional(),
  message: z.string().default(''),
  details: z.object({ causes: z.array(z.object({ field: z.string().optional() })).optional() }).optional(),
});

/** The parts of a message that name the cause and contain only names. */
const SAFE_PARTS = new RegExp(
  [
    /(failed calling|admission) webhook "[\w.-]+"/,
    /ValidatingAdmissionPolicy '[\w.-]+'/,
    /(exceeded|failed) quota: [\w.-]+/,
    /violates PodSecurity "[\w.:]+"/,
    /(namespaces|serviceaccount) "[\w.-]+" not found/,
    /conversion webhook|provided port is already allocated|because it is being terminated/,
  ]
    .map(({ source }) => source)
    .join('|'),
);

/** @throws the error itself, if it is not an answer of the API server */
export function refusalOf(error: unknown): Refusal {
  const status = httpStatusOfKubernetesError(error);
  if (status === undefined) throw error;
  const { reason = 'Failure', message, details } = parseStatus((error as ApiException<unknown>).body);
  const fields = [...new Set(details?.causes?.flatMap(({ field }) => field || []))];
  const where = fields.length === 0 ? '' : ` in ${truncate(fields.join(', '), 120)}`;
  const cause = SAFE_PARTS.exec(message)?.[0];
  return { status, text: `${status} ${reason}${where}${cause === undefined ? '' : `: ${cause}`}` };
}

function parseStatus(body: unknown): z.output<typeof statusSchema> {
  try {
    return statusSchema.parse(JSON.parse(String(body)));
  } catch {
    return { message: '' };
  }
}
