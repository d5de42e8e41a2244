/** Gates of rolls ask a real Prometheus. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, suite, test, type TestContext } from 'node:test';
import { asQueries } from '../../activities/runtime/wrappers.ts';
import { metricGateQueries } from '../../activities/service/metric-gate-queries.ts';
import { freePort } from '../../clients/access/free-port.ts';
import { withoutNaN, type Gate } from '../../domain/services/spec/strategy.ts';
import { TestPrometheus } from '../services/prometheus.ts';
import { inActivity, untilSettled } from './run-effect.ts';

suite('what must hold before a roll goes on', () => {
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
  const looks = asQueries(metricGateQueries({ gateSecret: async (name) => SECRETS[name] }));

  async function serve(t: TestContext, listener: RequestListener): Promise<string> {
    const server = createServer(listener).listen(0, '127.0.0.1');
    await once(server, 'listening');
    t.after(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** A proxy in front of Prometheus that requires this header, as hosted ones do. */
  const locked = (t: TestContext, authorization: string): Promise<string> =>
    serve(t, (request, response) => {
      if (request.headers.authorization !== authorization) return void response.writeHead(401).end();
      void text(request)
        .then((query) => fetch(`${prometheus.url}${request.url}?${query}`))
        .then(async (answer) => response.end(await answer.text()));
    });

  const ask = (gate: Partial<Gate>) => {
    const asked = { prometheus: prometheus.url, query: 'errors', below: 2, ...gate };
    return inActivity(() => looks['service.gate'](asked));
  };

  test('what nobody has measured is waited for; then each value has to keep to the bound', async () => {
    await assert.rejects(ask({}), { type: 'NotYet', message: 'nothing is measured of errors' });
    prometheus.errors = 1;
    await untilSettled(() => ask({}));
    const unequal = { type: 'GateFailed', message: 'errors is 0, expected above 0' };
    await assert.rejects(ask({ below: undefined, above: 0 }), unequal);
    prometheus.errors = 7;
    await prometheus.has('errors > 2');
    await assert.rejects(ask({}), { type: 'GateFailed', message: 'errors is 7, expected below 2' });
  });

  test('a scalar is a value, and a query with an error is told what it is', async () => {
    await ask({ query: 'scalar(vector(1))' });
    const wrong = { type: 'GateFailed', message: /^Prometheus cannot answer errors\{: .*parse error/ };
    await assert.rejects(ask({ query: 'errors{' }), wrong);
  });

  const series = (...values: string[]): string =>
    values.map((value, at) => `label_replace(vector(${value}), "at", "${at}", "", "")`).join(' or ');

  test('NaN is no data: it is waited for, and ignored beside other series', async () => {
    for (const query of ['vector(0) / 0', '0 / 0', 'scalar(absent_metric)', series('NaN', 'NaN')])
      await assert.rejects(ask({ query }), { type: 'NotYet', message: /: it is NaN$/ });
    await ask({ query: series('NaN', '1') });
    await assert.rejects(ask({ query: series('NaN', '1', '3') }), { type: 'GateFailed', message: / is 3, / });
  });

  test('infinity is a value', async () => {
    const above = { below: undefined, above: 0 };
    await ask({ query: 'vector(1) / 0', ...above });
    await ask({ query: '-Inf' });
    await assert.rejects(ask({ query: 'vector(1) / 0' }), { type: 'GateFailed', message: / is Infinity/ });
    await assert.rejects(ask({ query: '-Inf', ...above }), { type: 'GateFailed', message: / is -Infinity/ });
  });

  test('the queries for a border of 0.2.0 drop NaN and keep every other value', async () => {
    const empty = { type: 'NotYet', message: /-Inf$/ };
    await assert.rejects(ask({ query: withoutNaN('vector(0) / 0 # ratio').ofVector }), empty);
    await assert.rejects(ask({ query: withoutNaN('0 / 0').ofVector }), /Prometheus cannot answer/);
    await assert.rejects(ask({ query: withoutNaN('0 / 0').ofScalar }), empty);
    await assert.rejects(ask({ query: withoutNaN(series('NaN', '3')).ofVector }), / is 3, /);
    await assert.rejects(ask({ query: withoutNaN('1 + 2').ofScalar }), / is 3, /);
  });

  test('a query that returns no numbers fails the gate and says why', async () => {
    await assert.rejects(ask({ query: 'up[1m]' }), {
      type: 'GateFailed',
      message: /a range vector; wrap it/,
    });
    await assert.rejects(ask({ query: '"text"' }), { type: 'GateFailed', message: /returns no number/ });
  });

  test('a gate logs in with a password or a token from a secret', async (t) => {
    const basic = { query: '1', prometheus: await locked(t, 'Basic cmVhZGVyOnDDpDpzc0B3b3Jk') };
    await ask({ ...basic, auth: { username: 'reader', secret: 'password' } });
    await ask({ query: '1', prometheus: await locked(t, 'Bearer t0ken'), auth: { secret: 'token' } });
    await assert.rejects(ask(basic), { type: 'NotYet', message: /answers 401: the gate has no "auth"$/ });
    await assert.rejects(ask({ ...basic, auth: { secret: 'token' } }), /401: it refuses secret "token"$/);
    const missing = { type: 'NotYet', message: 'the border has not received secret "later" yet' };
    await assert.rejects(ask({ ...basic, auth: { secret: 'later' } }), missing);
  });

  test('no failure quotes the secret', async (t) => {
    const echo = await serve(t, ({ headers }, response) =>
      response.writeHead(400).end(headers.authorization),
    );
    const message = 'Prometheus cannot answer errors: Bearer ***';
    await assert.rejects(ask({ prometheus: echo, auth: { secret: 'token' } }), { message });
    await assert.rejects(ask({ prometheus: echo, auth: { secret: 'lines' } }), {
      message:
        'Cannot authenticate with secret "lines": expected a password, or a token in one line of ASCII',
    });
  });

  test('a login page in place of an answer is waited for', async (t) => {
    const page = await serve(t, (_, response) => response.end('<html>'));
    await assert.rejects(ask({ prometheus: page }), {
      type: 'NotYet',
      message: /not answer like Prometheus/,
    });
  });

  test('a server that does not answer is waited for', async () => {
    const nobody = `http://127.0.0.1:${await freePort()}`;
    const silent = { type: 'NotYet', message: /^no answer from http:\/\/127/ };
    await assert.rejects(ask({ prometheus: nobody }), silent);
  });
});
