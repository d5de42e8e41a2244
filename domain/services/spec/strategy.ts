/** How the instances of a service are replaced, as `strategy` of `services.yml` has it. */
import { z } from 'zod';
import { hasUrlCredentials, redactUrls } from '../../text/url-credentials.ts';
import { text, wholeNumber } from '../../zone/spec/fields.ts';
import { secretName } from './secrets.ts';

/** Instances that a service can have. */
export const MAX_INSTANCES = 500;
export const DAY_SECONDS = 86_400;

const PART = 'a number of instances or a percentage of them, e.g. 5 or "25%"';

const countOrPercentage = (least: 0 | 1, percentage: RegExp) =>
  z.union([wholeNumber(least, MAX_INSTANCES), text(percentage, PART)], { error: PART });

/** Some of the instances that a service shall have. */
export const someInstances = countOrPercentage(1, /^([1-9]\d?|100)%$/);
export type SomeInstances = z.output<typeof someInstances>;

/** The same, or none. */
export const someOrNoInstances = countOrPercentage(0, /^([1-9]?\d|100)%$/);

/** How many these are of `all`. Kubernetes rounds every percentage up, except that of `maxUnavailable`. */
export const countOfSome = (some: SomeInstances, all: number, round = Math.ceil): number =>
  Math.min(all, typeof some === 'number' ? some : round((all * Number.parseInt(some, 10)) / 100));

const gateAuth = z.strictObject({
  secret: secretName.meta({
    description: 'The secret that holds the password, or the bearer token if there is no username.',
  }),
  username: z
    .string()
    .regex(/^[^:\r\n]{1,256}$/, 'a user name without ":"')
    .optional()
    .meta({ description: 'For HTTP basic authentication.' }),
});

const gate = z
  .strictObject({
    query: z
      .string()
      .min(1)
      .max(2_000)
      .meta({ description: 'PromQL. Each value that it gives has to keep to the bound.' }),
    below: z.number().optional(),
    above: z.number().optional(),
    prometheus: z
      .url({ protocol: /^https?$/, error: 'the address of a Prometheus server, e.g. "http://10.0.0.9:9090"' })
      // Records of 0.2.0 may hold a password here. They must still open, and it must not reach a plan or a history.
      .overwrite(redactUrls)
      .optional()
      .meta({
        description: "A Prometheus server as the zone's border reaches it; the zone's own without it.",
      }),
    auth: gateAuth.optional().meta({ description: 'Credentials for the server at "prometheus".' }),
  })
  .refine(({ below, above }) => (below === undefined) !== (above === undefined), {
    error: 'either "below" or "above"',
  });
export type Gate = z.output<typeof gate>;

/** What was expected of a gate's `prometheus`, if it holds credentials or is missing beside `auth`. */
export function gateAddressProblem({ prometheus, auth }: Partial<Gate> = {}): string | undefined {
  if (prometheus === undefined) return auth && 'the address of the server that "auth" is for';
  return hasUrlCredentials(prometheus) || /^[^/]*\/\/[^/?#]*@/.test(prometheus)
    ? 'a URL without credentials: store the password with "zonewright secret set NAME", and give the gate "auth: { username: USER, secret: NAME }"'
    : undefined;
}

/** The query without its NaN values, for each type that it may have: no comparison with NaN is true. */
export function withoutNaN(query: string): { readonly ofVector: string; readonly ofScalar: string } {
  // A comment runs to the end of its line.
  const ofVector = `(${query}${query.includes('#') ? '\n' : ''}) >= -Inf`;
  return { ofVector, ofScalar: `vector${ofVector}` };
}

/** What a gate expects, as a person reads it. */
export const boundText = ({ below, above }: Pick<Gate, 'below' | 'above'>): string =>
  below === undefined ? `above ${above}` : `below ${below}`;

export const strategySchema = z.strictObject({
  batch: someInstances.optional().meta({
    description: 'New instances that start at the same time; a quarter of all, but at least ten, without it.',
  }),
  surge: countOrPercentage(0, /^(0|[1-9]\d{0,3})%$/)
    .optional()
    .meta({
      description:
        'Instances that may run beyond num_instances meanwhile. A percentage is rounded up. Default: 100%.',
    }),
  max_unavailable: someOrNoInstances.optional().meta({
    description:
      'Instances that may be missing of num_instances meanwhile. A percentage is rounded down. Default: 0.',
  }),
  canary: z
    .strictObject({
      instances: someInstances.default(1),
      pause_seconds: wholeNumber(1, DAY_SECONDS).optional().meta({
        description: 'After this long the others follow; once somebody agrees without it.',
      }),
    })
    .optional()
    .meta({ description: 'New instances that serve beside the old ones at first.' }),
  gate: gate.optional().meta({
    description: 'What must hold after the canary, and before the old instances are forgotten.',
  }),
  soak_seconds: wholeNumber(0, DAY_SECONDS).optional().meta({
    description:
      'How long the new instances must hold out alone before there is no way back; ten without it.',
  }),
  on_failure: z.enum(['ask', 'roll-back']).optional().meta({
    description: 'Whether a roll that fails asks first, which it does without it, or is taken back at once.',
  }),
});
export type ServiceStrategy = z.output<typeof strategySchema>;
