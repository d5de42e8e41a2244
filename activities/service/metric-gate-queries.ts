import { Context } from '@temporalio/activity';
import { z } from 'zod';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { boundText, type Gate } from '../../domain/services/spec/strategy.ts';
import { asActivity } from '../runtime/failures.ts';
import type { GateAccess } from './access.ts';

/** Of a zone that is monitored, on its border, where its worker is, too. */
const OWN = 'http://127.0.0.1:9090';
const AGAIN_MS = 5_000;
const ANSWER_MS = 10_000;

/** A moment, and the value then as Prometheus writes it: `NaN` and `+Inf` are no numbers in JSON. */
const sample = z.tuple([z.number(), z.string().transform((text) => Number(text.replace('Inf', 'Infinity')))]);
/** https://prometheus.io/docs/prometheus/latest/querying/api/#expression-query-result-formats */
const numbersSchema = z.discriminatedUnion('resultType', [
  z.object({ resultType: z.literal('scalar'), result: sample }),
  z.object({ resultType: z.literal('vector'), result: z.array(z.object({ value: sample })) }),
]);
const answerSchema = z.object({ data: z.looseObject({ resultType: z.string() }) });

/** What to do about the other types of result. A vector that holds no numbers holds native histograms. */
const NOT_NUMBERS: Readonly<Record<string, string>> = {
  matrix: 'a range vector; wrap it in a function such as rate() or max_over_time()',
  vector: 'histograms; wrap it in a function such as histogram_quantile()',
};

export const serviceGateQueries = (access: GateAccess) => ({
  /** Returns when every value of a query is within its bound. Waits while there is no data. */
  'service.gate': asActivity('ask Prometheus', async (gate: Gate): Promise<void> => {
    const { query, below, above = -Infinity } = gate;
    const all = await ask(gate, await credentialsOf(gate, access), Context.current().cancellationSignal);
    // NaN is 0/0, or a quantile of no observations: no data, like a series that is absent.
    const values = all.filter((value) => !Number.isNaN(value));
    if (values.length === 0)
      throw new NotYet(`nothing is measured of ${query}${all.length > 0 ? ': it is NaN' : ''}`, AGAIN_MS);
    const wrong = values.find((value) => (below === undefined ? value <= above : value >= below));
    if (wrong !== undefined)
      throw new ZonewrightError('GateFailed', `${query} is ${wrong}, expected ${boundText(gate)}`);
  }),
});

interface Credentials {
  readonly headers: Readonly<Record<string, string>>;
  /** Removes them from a server's text, which ends up in the history. */
  readonly redact: (text: string) => string;
}

async function credentialsOf({ auth }: Gate, { gateSecret }: GateAccess): Promise<Credentials> {
  if (auth === undefined) return { headers: {}, redact: (text) => text };
  const { secret, username } = auth;
  // Prometheus trims its own password and token files too.
  const value = (await gateSecret?.(secret))?.trim();
  if (value === undefined) throw new NotYet(`the border has not received secret "${secret}" yet`, AGAIN_MS);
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

async function ask(gate: Gate, { headers, redact }: Credentials, cancelled: AbortSignal): Promise<number[]> {
  const { prometheus = OWN, query, auth } = gate;
  const url = new URL('api/v1/query', prometheus.endsWith('/') ? prometheus : `${prometheus}/`);
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(ANSWER_MS)]);
  const silent = (error: unknown): never => {
    cancelled.throwIfAborted();
    throw new NotYet(`no answer from ${url.origin}: ${reasonOf(error)}`, AGAIN_MS);
  };
  const body = new URLSearchParams({ query });
  const answer = await fetch(url, { method: 'POST', headers, body, signal }).catch(silent);
  const text = await answer.text().catch(silent);
  const { status } = answer;
  if (status === 400 || status === 422)
    throw new ZonewrightError(
      'GateFailed',
      `Prometheus cannot answer ${query}: ${redact(text).slice(0, 300)}`,
    );
  if (status === 401 || status === 403) {
    const why = auth === undefined ? 'the gate has no "auth"' : `it refuses secret "${auth.secret}"`;
    throw new NotYet(`${url.origin} answers ${status}: ${why}`, AGAIN_MS);
  }
  if (!answer.ok) throw new NotYet(`${url.origin} answers ${status}`, AGAIN_MS);
  const data = resultIn(text);
  if (data === undefined) throw new NotYet(`${url.origin} does not answer like Prometheus`, AGAIN_MS);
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
    throw new ZonewrightError('GateFailed', `Cannot compare ${query} with a bound: it returns ${what}`);
  }
  return data.resultType === 'scalar' ? [data.result[1]] : data.result.map(({ value }) => value[1]);
}
