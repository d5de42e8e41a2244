/** The `strategy` of a service in `services.yml`: how a roll replaces its instances. */
import { z } from 'zod';
import { hasUrlCredentials, redactUrls } from '../../text/url-credentials.ts';
import { patternSchema, wholeNumber } from '../../zone/spec/fields.ts';
import { secretName } from './secrets.ts';
import { scaledCount, PERCENTAGE, ANY_PERCENTAGE, percentageValue } from '../../quantities.ts';
import { alsoWrittenAs } from '../../input/written-forms.ts';

/** The maximum number of instances of one service. */
export const MAX_INSTANCES = 500;
export const DAY_SECONDS = 86_400;

const EXPECTED_COUNT = 'a number of instances or a percentage of them, e.g. 5 or "25%"';

const countOrPercentage = (least: 0 | 1, percentage: RegExp) =>
  z.union([wholeNumber(least, MAX_INSTANCES, EXPECTED_COUNT), patternSchema(percentage, EXPECTED_COUNT)], {
    error: EXPECTED_COUNT,
  });

/** A positive number of instances, or a percentage of `num_instances`. */
export const instanceCountSchema = countOrPercentage(1, PERCENTAGE);
export type CountOrPercentage = z.output<typeof instanceCountSchema>;

/** A number or percentage of instances that may be zero. */
export const instanceCountOrZeroSchema = countOrPercentage(0, /^([1-9]?\d|100)%$/);

/** Resolves a number or percentage against a total, which the result never exceeds. */
export const resolveInstanceCount = (some: CountOrPercentage, all: number, round = Math.ceil): number =>
  Math.min(all, scaledCount(some, all, round));

const gateAuth = z.strictObject({
  secret: secretName.meta({
    description: 'The secret that holds the password, or the bearer token if there is no username.',
  }),
  username: z
    .string()
    .regex(/^[^:\r\n]{1,256}$/, 'a user name without ":"')
    .optional()
    .meta({
      description:
        'The user name for HTTP basic authentication. Default: none, and the secret is a bearer token.',
    }),
});

const gate = z
  .strictObject({
    query: z.string().min(1).max(2_000).meta({
      description:
        'A PromQL query. Every value that it returns must be strictly less than "below", or strictly greater than "above". While it returns no data or only NaN, the roll waits.',
    }),
    below: z.number().optional().meta({
      description: 'The upper bound for the values that the query returns. Set either this or "above".',
    }),
    above: z.number().optional().meta({
      description: 'The lower bound for the values that the query returns. Set either this or "below".',
    }),
    prometheus: z
      .url({ protocol: /^https?$/, error: 'the address of a Prometheus server, e.g. "http://10.0.0.9:9090"' })
      // Redact the URL: records of 0.2.0 might contain a password, which must not reach a plan or a workflow history.
      .overwrite(redactUrls)
      .optional()
      .meta({
        description:
          "The URL of a Prometheus server that the zone's border can reach, without credentials. Default: the zone's own Prometheus.",
      }),
    auth: gateAuth
      .optional()
      .meta({ description: 'Credentials for the server at "prometheus". Default: none.' }),
  })
  .refine(({ below, above }) => (below === undefined) !== (above === undefined), {
    error: 'either "below" or "above"',
  });
export type MetricGate = z.output<typeof gate>;

/** Validates a metric gate's `prometheus` URL. Returns the "expected" text if it has credentials or `auth` lacks it. */
export function metricGateUrlProblem({ prometheus, auth }: Partial<MetricGate> = {}): string | undefined {
  if (prometheus === undefined)
    return auth && 'the address of the Prometheus server that the credentials in "auth" are for';
  return hasUrlCredentials(prometheus) || /^[^/]*\/\/[^/?#]*@/.test(prometheus)
    ? 'a URL without credentials: store the password with "zonewright secret set NAME", and give the metric gate "auth: { username: USER, secret: NAME }"'
    : undefined;
}

/** Formats a gate's bound: `below 0.5`. */
export const formatMetricGateThreshold = ({ below, above }: Pick<MetricGate, 'below' | 'above'>): string =>
  below === undefined ? `above ${above}` : `below ${below}`;

const PERCENT_SHAPE = { type: 'string', pattern: ANY_PERCENTAGE.source } as const;
const STEP_SHAPE = { anyOf: [{ type: 'integer', minimum: 1, maximum: 100 } as const, PERCENT_SHAPE] };

const withoutPercentSign = (value: unknown): unknown =>
  typeof value === 'string' && ANY_PERCENTAGE.test(value) ? percentageValue(value) : value;

/** Takes a single step without a list, and drops a last step of 100, which is where every roll ends. */
function readTrafficSteps(written: unknown): unknown {
  if (written === null) return written;
  const steps = [written].flat().map(withoutPercentSign);
  return steps.length > 1 && steps.at(-1) === 100 ? steps.slice(0, -1) : steps;
}

const trafficSteps = alsoWrittenAs(
  z
    .array(wholeNumber(1, 99))
    .min(1)
    .max(10)
    .refine((steps) => steps.every((one, at) => one > (steps[at - 1] ?? 0)), {
      error: 'rising percentages, e.g. [5, 25, 50]',
    }),
  { read: readTrafficSteps, shapes: [STEP_SHAPE, { type: 'array', minItems: 1, items: STEP_SHAPE }] },
);

export const strategySchema = z.strictObject({
  batch: instanceCountSchema.optional().meta({
    description:
      'How many new service instances start at a time: a number, or a percentage that is rounded up. Default: 25%, but at least 10.',
  }),
  surge: countOrPercentage(0, /^(0|[1-9]\d{0,3})%$/)
    .optional()
    .meta({
      description:
        "How many service instances may run beyond num_instances during a roll: a number, or a percentage that is rounded up. Default: 100%, or a Deployment's own maxSurge.",
    }),
  max_unavailable: instanceCountOrZeroSchema.optional().meta({
    description:
      "How many of num_instances may be unavailable during a roll: a number, or a percentage that is rounded down. Default: 0, or a Deployment's own maxUnavailable.",
  }),
  canary: z
    .strictObject({
      instances: instanceCountSchema.default(1).meta({
        description: 'The number of canary instances, or a percentage that is rounded up. Default: 1.',
      }),
      traffic_percent: trafficSteps.optional().meta({
        description:
          "The canary's share of the traffic, in steps such as [5, 25, 50]. The roll pauses at each, with at least that share of the instances started. Default: one step, in which every instance gets an equal share.",
      }),
      pause_seconds: wholeNumber(1, DAY_SECONDS).optional().meta({
        description:
          'Seconds that the canary serves before the roll continues. Default: until a user approves.',
      }),
    })
    .optional()
    .meta({
      description:
        'Start a few new service instances first, and let them serve alongside the old ones. Default: no canary.',
    }),
  gate: gate.optional().meta({
    description:
      'A metric gate: a Prometheus query that must pass after the canary, and again before the roll is committed. Default: none.',
  }),
  soak_seconds: wholeNumber(0, DAY_SECONDS).optional().meta({
    description:
      'Seconds that the new service instances must stay healthy with all traffic, before the roll is committed. Default: 10.',
  }),
  error_threshold: z
    .union(
      [
        alsoWrittenAs(z.number().min(0).max(100), { read: withoutPercentSign, shapes: [PERCENT_SHAPE] }),
        z.literal('off'),
      ],
      {
        error: 'percentage points from 0 to 100, or "off"',
      },
    )
    .optional()
    .meta({
      description:
        'The error guard fails a roll if the new instances clearly fail more HTTP requests than the old ones, by over this many percentage points. "off" disables the error guard. Default: 2.',
    }),
  synthetic_requests: z.boolean().optional().meta({
    description:
      'Have the border send GET requests along each route, before a roll and during it, so that a bad version is stopped without any clients. In an application, false in one service counts for all. Default: true.',
  }),
  keep_old_instances: z.boolean().optional().meta({
    description:
      'Keep the old instances running without traffic until the roll is committed. With false they stop before the soak, and a rollback has to start them again. Default: true.',
  }),
  post_upgrade_hooks: z.enum(['before-checks', 'after-checks']).optional().meta({
    description:
      'When the post-upgrade Helm hooks of the manifests in "from" run: as soon as the objects are applied, or after the new version has passed its checks and replaced the old one. Default: before-checks.',
  }),
  on_failure: z.enum(['ask', 'roll-back']).optional().meta({
    description:
      'What a failed roll does: "ask" waits for a user to decide, and "roll-back" rolls back at once. Default: ask.',
  }),
});
export type ServiceStrategy = z.output<typeof strategySchema>;
