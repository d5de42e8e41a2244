import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { assertWithinQuotas } from '../../planning/account/quotas.ts';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { getServiceQuota } from '../../connections/service-quotas.ts';
import '../aws-environment.ts';

test('an outage of Service Quotas skips the quota check and blocks no operation', async (t) => {
  let quotaRequests = 0;
  const server = createServer((request, response) => {
    if (request.headers['x-amz-target'] === undefined) return void response.end('<Response/>');
    quotaRequests += 1;
    response.writeHead(503).end('<h1>Service Unavailable</h1>');
  }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const context = { aws: { region: 'us-east-1', endpoint, credentials } } as ZonewrightContext;
  const needs = { vpcs: 1, addresses: 0, instanceTypes: [] };
  assert.deepEqual(await withAws(context, (aws) => assertWithinQuotas(aws, context, 'zone.yaml', needs)), []);
  assert.equal(quotaRequests, 1);
});

test('a quota that was never raised has its default value', async (t) => {
  const server = createServer((request, response) => {
    const isDefault = String(request.headers['x-amz-target']).endsWith('.GetAWSDefaultServiceQuota');
    const body = isDefault ? { Quota: { Value: 5 } } : { __type: 'NoSuchResourceException' };
    response.writeHead(isDefault ? 200 : 400).end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const context = { aws: { region: 'us-east-1', endpoint, credentials } } as ZonewrightContext;
  const name = { ServiceCode: 'vpc', QuotaCode: 'L-F678F1CE' };
  assert.equal(await withAws(context, (aws) => getServiceQuota(aws, context, name)), 5);
});
