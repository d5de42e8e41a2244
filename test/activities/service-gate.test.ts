/** Metric gates of a roll, against a real Prometheus. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, suite, test, type TestContext } from 'node:test';
import { asReadOnlyActivities } from '../../activities/runtime/wrappers.ts';
import { metricGateQueries } from '../../activities/service/metric-gate-queries.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { type MetricGate } from '../../domain/services/spec/strategy.ts';
import { TestPrometheus } from '../services/prometheus.ts';
import { inActivity, retryActivity } from './run-handler.ts';

suite('a metric gate', () => {
  let prometheus: TestPrometheus;
  before(async () => {
    prometheus = await TestPrometheus.start();
    await prometheus.has('vector(1)');
  });
  after(() => prometheus.stop());

  const SECRETS: Readonly<Record<string, string>> = {
    password: 'pä:ss@word\n',
    token: 't0ken',
    lines: 'one\ntwo',
  };
  const queries = asReadOnlyActivities(metricGateQueries({ gateSecret: async (name) => SECRETS[name] }));

  async function serve(t: TestContext, listener: RequestListener): Promise<string> {
    const server = createServer(listener).listen(0, '127.0.0.1');
    await once(server, 'listening');
    t.after(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Starts a proxy in front of Prometheus that requires this Authorization header, as hosted services do. */
  const startAuthProxy = (t: TestContext, authorization: string): Promise<string> =>
    serve(t, (request, response) => {
      if (request.headers.authorization !== authorization) return void response.writeHead(401).end();
      void text(request)
        .then((query) => fetch(`${prometheus.url}${request.url}?${query}`))
        .then(async (answer) => response.end(await answer.text()));
    });

  const evaluate = (gate: Partial<MetricGate>) => {
    const input = { prometheus: prometheus.url, query: 'errors', below: 2, ...gate };
    return inActivity(() => queries['service.gate'](input));
  };

  test('waits while there is no data, then requires every value to be within the threshold', async () => {
    await assert.rejects(evaluate({}), { type: 'NotYet', message: 'no data for errors' });
    prometheus.errors = 1;
    await retryActivity(() => evaluate({}));
    const unequal = { type: 'GateFailed', message: 'errors is 0, expected above 0' };
    await assert.rejects(evaluate({ below: undefined, above: 0 }), unequal);
    await assert.rejects(evaluate({ query: 'vector(2)' }), { message: 'vector(2) is 2, expected below 2' });
    prometheus.errors = 7;
    await prometheus.has('errors > 2');
    await assert.rejects(evaluate({}), { type: 'GateFailed', message: 'errors is 7, expected below 2' });
  });

  test("accepts a scalar result, and reports Prometheus's error for an invalid query", async () => {
    await evaluate({ query: 'scalar(vector(1))' });
    const wrong = { type: 'GateFailed', message: /^Prometheus cannot evaluate errors\{: .*parse error/ };
    await assert.rejects(evaluate({ query: 'errors{' }), wrong);
  });

  const series = (...values: string[]): string =>
    values.map((value, at) => `label_replace(vector(${value}), "at", "${at}", "", "")`).join(' or ');

  test('treats NaN as no data: waits for it, or ignores it if other series have values', async () => {
    for (const query of ['vector(0) / 0', '0 / 0', 'scalar(absent_metric)', series('NaN', 'NaN')])
      await assert.rejects(evaluate({ query }), { type: 'NotYet', message: /: it is NaN$/ });
    await evaluate({ query: series('NaN', '1') });
    await assert.rejects(evaluate({ query: series('NaN', '1', '3') }), {
      type: 'GateFailed',
      message: / is 3, /,
    });
  });

  test('treats infinity as a value', async () => {
    const above = { below: undefined, above: 0 };
    await evaluate({ query: 'vector(1) / 0', ...above });
    await evaluate({ query: '-Inf' });
    await assert.rejects(evaluate({ query: 'vector(1) / 0' }), {
      type: 'GateFailed',
      message: / is Infinity/,
    });
    await assert.rejects(evaluate({ query: '-Inf', ...above }), {
      type: 'GateFailed',
      message: / is -Infinity/,
    });
  });

  test('fails with the reason if the query returns no numbers', async () => {
    await assert.rejects(evaluate({ query: 'up[1m]' }), {
      type: 'GateFailed',
      message: /a range vector; wrap it/,
    });
    await assert.rejects(evaluate({ query: '"text"' }), { type: 'GateFailed', message: /returns no number/ });
  });

  test('authenticates with a password or a token from a secret', async (t) => {
    const basic = { query: '1', prometheus: await startAuthProxy(t, 'Basic cmVhZGVyOnDDpDpzc0B3b3Jk') };
    await evaluate({ ...basic, auth: { username: 'reader', secret: 'password' } });
    await evaluate({
      query: '1',
      prometheus: await startAuthProxy(t, 'Bearer t0ken'),
      auth: { secret: 'token' },
    });
    await assert.rejects(evaluate(basic), {
      type: 'NotYet',
      message: /returned HTTP 401: the metric gate has no "auth"$/,
    });
    await assert.rejects(
      evaluate({ ...basic, auth: { secret: 'token' } }),
      /401: it rejects secret "token"$/,
    );
    const missing = { type: 'NotYet', message: 'the border has not received secret "later" yet' };
    await assert.rejects(evaluate({ ...basic, auth: { secret: 'later' } }), missing);
  });

  test('never quotes the secret in a failure', async (t) => {
    const echo = await serve(t, ({ headers }, response) =>
      response.writeHead(400).end(headers.authorization),
    );
    const message = 'Prometheus cannot evaluate errors: Bearer ***';
    await assert.rejects(evaluate({ prometheus: echo, auth: { secret: 'token' } }), { message });
    await assert.rejects(evaluate({ prometheus: echo, auth: { secret: 'lines' } }), {
      message:
        'Cannot authenticate with secret "lines": expected a password, or a token in one line of ASCII',
    });
  });

  test('keeps waiting if the server returns a login page', async (t) => {
    const page = await serve(t, (_, response) => response.end('<html>'));
    await assert.rejects(evaluate({ prometheus: page }), {
      type: 'NotYet',
      message: /did not return a Prometheus query result/,
    });
  });

  test('keeps waiting if the server does not respond', async () => {
    const closedUrl = `http://127.0.0.1:${await findFreeLocalPort()}`;
    const silent = { type: 'NotYet', message: /^no response from http:\/\/127/ };
    await assert.rejects(evaluate({ prometheus: closedUrl }), silent);
  });
});
