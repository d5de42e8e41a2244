/** Which parts of a URL count as a credential, and that errors never carry one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { InvalidInput, NotYet } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { specDifferenceLines } from '../../domain/services/spec/difference.ts';
import { hasUrlCredentials, redactUrls, withoutCredentials } from '../../domain/text/url-credentials.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { httpProxySchema } from '../../domain/zone/spec/fields.ts';
import { recordedService } from './recorded-service.ts';

for (const [written, shown] of [
  ['https://ada:hunter2@example.com/a', 'https://***@example.com/a'],
  ['HTTPS://hunter2@example.com', 'HTTPS://***@example.com'],
  ['https://hunter2:@example.com', 'https://***@example.com'],
  ['redis://:hunter2@db:6379/0', 'redis://***@db:6379/0'],
  ['postgres://ada:p@ss@db/shop', 'postgres://***@db/shop'],
  ['https://ada@example.com:hunter2@example.com/', 'https://***@example.com/'],
  ['http://ada:hun/ter#2@[::1]:80/', 'http://***@[::1]:80/'],
  ['http://ada:pa$$word@a', 'http://***@a'],
  ['get "http://a:b@one" or http://c:d@two.', 'get "http://***@one" or http://***@two.'],
  ['https://example.com/?a=1&apiKey=hunter2&b=2', 'https://example.com/?a=1&apiKey=***&b=2'],
  ['https://example.com/f?X-Amz-Signature=abc', 'https://example.com/f?X-Amz-Signature=***'],
  ['jdbc:sqlserver://db;password=hunter2;a=1', 'jdbc:sqlserver://db;password=***;a=1'],
  ['https://hooks.slack.com/services/T0/B0/hunter2', 'https://hooks.slack.com/services/***'],
] as const)
  test(`${written} is shown as ${shown}`, () => {
    assert.equal(redactUrls(written), shown);
    assert.equal(redactUrls(shown), shown);
    assert.deepEqual([hasUrlCredentials(written), hasUrlCredentials(shown)], [true, true]);
  });

for (const text of [
  'https://example.com:8443/@scope/name?mail=ada@example.com&key=name',
  'http://[::1]:80/@ada',
  'oci://registry.example.com/chart@sha256:0123',
  'oci://registry.example.com:5000/chart:1.2@sha256:0123',
  'ssh://git@example.com/repository',
  'postgres://shop@db/shop',
  'postgres://shop:${PASSWORD}@db/shop',
  'postgres://$(USER):$(PASSWORD)@db/shop',
  'https://example.com/?token=$TOKEN',
  `https://${'0a'.repeat(16)}@o1.ingest.sentry.io/42`,
  'see https://example.com and write to ada@example.com',
])
  test(`${text} has no credential`, () => {
    assert.equal(redactUrls(text), text);
    assert.equal(hasUrlCredentials(text), false);
  });

test('a URL is stored without its user, and without a query that has a token', () => {
  assert.equal(withoutCredentials('https://a:b@example.com/c.tgz?v=1'), 'https://example.com/c.tgz?v=1');
  assert.equal(withoutCredentials('https://example.com/c.tgz?v=1&sig=a'), 'https://example.com/c.tgz');
});

test('a megabyte of incomplete URLs is redacted quickly', () => {
  const began = process.cpuUsage();
  for (const piece of ['http://a:b', 'http://a:b/?', '?a']) redactUrls(`://${piece.repeat(100_000)}`);
  assert.ok(process.cpuUsage(began).user < 2_000_000);
});

const URL = 'http://ada:hunter2@proxy.example.com:3128';
const longUrl = `https://ada:hunter2${'x'.repeat(300)}@example.com`;

for (const [name, fail] of Object.entries({
  'a refused value': () => parse(httpProxySchema, { url: URL }, 'recipe.yaml'),
  'a value under a misspelt key': () => parse(httpProxySchema, { ulr: { nested: [URL] } }, 'recipe.yaml'),
  'a URL without its scheme': () => parse(httpProxySchema, { url: URL.slice(7) }, 'recipe.yaml'),
  'a password with a space': () =>
    parse(httpProxySchema, { url: 'http://ada:my hunter2@proxy:3128' }, 'recipe.yaml'),
  'a URL that is cut for the message': () => parse(httpProxySchema, { url: longUrl }, 'recipe.yaml'),
  'a line that is not YAML': () => parseYaml(`url: a\nurl: ${URL}`, 'recipe.yaml'),
}))
  test(`${name} is reported without its password`, () => {
    assert.throws(fail, (error: unknown) => {
      assert.ok(error instanceof InvalidInput);
      assert.doesNotMatch(inspect(error, { depth: 8 }), /hunter2/);
      assert.match(error.message, /\*\*\*@/);
      return true;
    });
  });

test("failures that quote a URL, ours or a library's, have no password", () => {
  assert.doesNotMatch(new NotYet(`no answer from ${URL}`, 1).message, /hunter2/);
  assert.equal(reasonOf(new TypeError(`bad URL: ${URL}`)), 'bad URL: http://***@proxy.example.com:3128');
});

test('a plan hides a password before it cuts a long value', () => {
  const specWith = (value: string) =>
    recordedService('web', {
      containers: [{ name: 'app', image: 'app:1', port: 80, environment: { A: value } }],
    }).spec;
  assert.match(
    specDifferenceLines(specWith(longUrl), specWith('b')).join(),
    /"https:\/\/\*\*\*@example\.com" → "b"/,
  );
});
