import { Context } from '@temporalio/activity';
import { z } from 'zod';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { formatMetricGateThreshold, type MetricGate } from '../../domain/services/spec/strategy.ts';
import { asActivity } from '../runtime/failures.ts';
import type { MetricGateAccess } from './access.ts';

/** Default URL: a monitored zone's Prometheus runs on the border, next to this Temporal worker. */
const ZONE_PROMETHEUS = 'http://127.0.0.1:9090';
const RETRY_DELAY_MS = 5_000;
const REQUEST_TIMEOUT_MS = 10_000;

/** A timestamp and a value. Prometheus sends values as strings, because JSON has no `NaN` or `+Inf`. */
const sample = z.tuple([z.number(), z.string().transform((text) => Number(text.replace('Inf', 'Infinity')))]);
/** https://prometheus.io/docs/prometheus/latest/querying/api/#expression-query-result-formats */
const numbersSchema = z.discriminatedUnion('resultType', [
  z.object({ resultType: z.literal('scalar'), result: sample }),
  z.object({ resultType: z.literal('vector'), result: z.array(z.object({ value: sample })) }),
]);
const answerSchema = z.object({ data: z.looseObject({ resultType: z.string() }) });

/** Hints for unsupported result types. A vector without numbers contains native histograms. */
const NOT_NUMBERS: Readonly<Record<string, string>> = {
  matrix: 'a range vector; wrap it in a function such as rate() or max_over_time()',
  vector: 'histograms; wrap it in a function such as histogram_quantile()',
};

export const metricGateQueries = (access: MetricGateAccess) => ({
  /** Evaluates a metric gate. Fails if any value of the query is out of bounds, and waits while there is no data. */
  'service.gate': asActivity('query Prometheus', async (gate: MetricGate): Promise<void> => {
    const { query, below, above = -Infinity } = gate;
    const all = await runQuery(gate, await credentialsOf(gate, access), Context.current().cancellationSignal);
    // NaN comes from 0/0 or a quantile without observations, so treat it as no data.
    const values = all.filter((value) => !Number.isNaN(value));
    if (values.length === 0)
      throw new NotYet(`no data for ${query}${all.length > 0 ? ': it is NaN' : ''}`, RETRY_DELAY_MS);
    const wrong = values.find((value) => (below === undefined ? value <= above : value >= below));
    if (wrong !== undefined)
      throw new ZonewrightError(
        'GateFailed',
        `${query} is ${wrong}, expected ${formatMetricGateThreshold(gate)}`,
      );
  }),
});

interface Credentials {
  readonly headers: Readonly<Record<string, string>>;
  /** Removes the credentials from a server response, which may end up in the workflow history. */
  readonly redact: (text: string) => string;
}

async function credentialsOf({ auth }: MetricGate, { gateSecret }: MetricGateAccess): Promise<Credentials> {
  if (auth === undefined) return { headers: {}, redact: (text) => text };
  const { secret, username } = auth;
  // Prometheus trims its own password and token files too.
  const value = (await gateSecret?.(secret))?.trim();
  if (value === undefined)
    throw new NotYet(`the border has not received secret "${secret}" yet`, RETRY_DELAY_MS);
  const token = username === undefined ? value : Buffer.from(`${username}:${value}`).toString('base64');
  // fetch would refuse the header and quote it in its error.
  if (value === '' || !/^[ -~]+$/.test(token))
    throw new ZonewrightError(
      'GateFailed',
      `Cannot authenticate with secret "${secret}": expected a password, or a token in one line of ASCII`,
    );
  return {
    headers: { authorization: `${username === undefined ? 'Bearer' : 'Basic'} ${token}` },
    redact: (text) => text.replaceAll(token, '***').replaceAll(value, '***'),
  };
}

async function runQuery(
  gate: MetricGate,
  { headers, redact }: Credentials,
  cancelled: AbortSignal,
): Promise<number[]> {
  const { prometheus = ZONE_PROMETHEUS, query, auth } = gate;
  const url = new URL('api/v1/query', prometheus.endsWith('/') ? prometheus : `${prometheus}/`);
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
  const unreachable = (error: unknown): never => {
    cancelled.throwIfAborted();
    throw new NotYet(`no response from ${url.origin}: ${reasonOf(error)}`, RETRY_DELAY_MS);
  };
  const body = new URLSearchParams({ query });
  const answer = await fetch(url, { method: 'POST', headers, body, signal }).catch(unreachable);
  const text = await answer.text().catch(unreachable);
  const { status } = answer;
  if (status === 400 || status === 422)
    throw new ZonewrightError(
      'GateFailed',
      `Prometheus cannot evaluate ${query}: ${redact(text).slice(0, 300)}`,
    );
  if (status === 401 || status === 403) {
    const why = auth === undefined ? 'the metric gate has no "auth"' : `it rejects secret "${auth.secret}"`;
    throw new NotYet(`${url.origin} returned HTTP ${status}: ${why}`, RETRY_DELAY_MS);
  }
  if (!answer.ok) throw new NotYet(`${url.origin} returned HTTP ${status}`, RETRY_DELAY_MS);
  const data = resultIn(text);
  if (data === undefined)
    throw new NotYet(`${url.origin} did not return a Prometheus query result`, RETRY_DELAY_MS);
  return numbersIn(data, query);
}

type Result = z.output<typeof answerSchema>['data'];

function resultIn(text: string): Result | undefined {
  try {
    return answerSchema.parse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}

function numbersIn(result: Result, query: string): number[] {
  const { data } = numbersSchema.safeParse(result);
  if (data === undefined) {
    const what = NOT_NUMBERS[result.resultType] ?? 'no number';
    throw new ZonewrightError(
      'GateFailed',
      `Cannot compare ${query} with a bound of the metric gate: the query returns ${what}`,
    );
  }
  return data.resultType === 'scalar' ? [data.result[1]] : data.result.map(({ value }) => value[1]);
}
