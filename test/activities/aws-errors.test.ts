/** Sends each publicly reported AWS error in `test/aws-answers.jsonl` through the SDK and checks its classification. */
import * as ec2 from '@aws-sdk/client-ec2';
import * as elb from '@aws-sdk/client-elastic-load-balancing-v2';
import * as iam from '@aws-sdk/client-iam';
import * as kms from '@aws-sdk/client-kms';
import * as route53 from '@aws-sdk/client-route-53';
import * as s3 from '@aws-sdk/client-s3';
import * as sts from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, suite, test } from 'node:test';
import {
  fromCloudError,
  isAlreadyExists,
  isNotFound,
  isRejectedByAws,
  isThrottled,
} from '../../activities/cloud/aws/errors.ts';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import { AwsError } from '../../sandbox/aws/proxy/call.ts';
import { renderAwsError } from '../../sandbox/aws/proxy/errors.ts';

interface ReportedError {
  readonly service: keyof WorkerAwsClients;
  readonly operation: string;
  readonly code: string;
  readonly status: number;
  readonly message: string;
  readonly meaning: string;
  readonly source: string;
}

const REPORTED_ERRORS = readFileSync(new URL('../aws-answers.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as ReportedError);
const SDK: Readonly<Record<keyof WorkerAwsClients, object>> = { ec2, elb, iam, kms, route53, s3, sts };
/** The parameters that the SDK needs to build request paths. */
const INPUT = { Bucket: 'b', Key: 'k', UploadId: 'u', Body: 'x', HostedZoneId: 'Z1', Id: 'Z1' };

/** Maps an error to one of the `meaning` values of the data file. */
function classify(error: unknown): string {
  if (isNotFound(error)) return 'gone';
  if (isAlreadyExists(error)) return 'there';
  const failure = fromCloudError('try', error);
  if (failure?.type === 'NotYet') return 'wait';
  if (failure?.type === 'CloudUnavailable') return isThrottled(error) ? 'slower' : 'retry';
  return failure?.message.endsWith(', then try again.') ? 'ask' : 'final';
}

suite('AWS error responses', () => {
  let next: ReportedError;
  let clients: WorkerAwsClients;
  const open = (): WorkerAwsClients => {
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const credentials = { accessKeyId: 'a', secretAccessKey: 'b' };
    return createAwsClients({ region: 'eu-central-1', endpoint, credentials, requestTimeoutMs: 10_000 });
  };
  const close = () => {
    for (const client of Object.values(clients)) client.destroy();
  };
  const server = createServer((request, response) => {
    const { service, code, message, status } = next;
    const refusal = renderAwsError(service, new AwsError(code, message, status), 'request-1');
    request.resume().on('end', () => response.writeHead(status, refusal.headers).end(refusal.body));
  });
  before(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    clients = open();
  });
  after(() => {
    close();
    server.close();
  });

  async function errorFromSdk({ service, operation }: ReportedError): Promise<unknown> {
    const Command = (SDK[service] as Record<string, new (input: object) => never>)[`${operation}Command`]!;
    const client = clients[service] as { send(command: never): Promise<unknown> };
    const error: unknown = await client.send(new Command(INPUT)).catch((thrown: unknown) => thrown);
    if (!isThrottled(error)) return error;
    // A throttled client delays its next request, so use new clients.
    close();
    clients = open();
    return error;
  }

  test('classifies each error as its source describes it', async () => {
    const wrong: string[] = [];
    for (next of REPORTED_ERRORS) {
      const { service, code, message, meaning } = next;
      const error = await errorFromSdk(next);
      const found = classify(error);
      if (found !== meaning) wrong.push(`${service} ${code} "${message}": ${found}, not ${meaning}`);
      // These requests had no effect, so a retry must not wait for in-flight changes.
      if (['slower', 'ask', 'wait'].includes(meaning) && !isRejectedByAws(error))
        wrong.push(`${code}: not classified as rejected`);
    }
    assert.deepEqual(wrong, []);
    assert.ok(REPORTED_ERRORS.length >= 150);
  });
});
