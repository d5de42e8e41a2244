/** What AWS says, as `test/aws-answers.jsonl` has it from those who heard it: read by the SDK, understood by us. */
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
import { createAwsClients, type Clients } from '../../activities/cloud/aws/clients.ts';
import { AwsError } from '../../sandbox/aws/proxy/call.ts';
import { renderAwsError } from '../../sandbox/aws/proxy/errors.ts';

interface Answer {
  readonly service: keyof Clients;
  readonly operation: string;
  readonly code: string;
  readonly status: number;
  readonly message: string;
  readonly meaning: string;
  readonly source: string;
}

const ANSWERS = readFileSync(new URL('../aws-answers.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as Answer);
const SDK: Readonly<Record<keyof Clients, object>> = { ec2, elb, iam, kms, route53, s3, sts };
/** What the paths of requests are made of. */
const INPUT = { Bucket: 'b', Key: 'k', UploadId: 'u', Body: 'x', HostedZoneId: 'Z1', Id: 'Z1' };

/** What follows from an answer for whoever asked. */
function understood(error: unknown): string {
  if (isNotFound(error)) return 'gone';
  if (isAlreadyExists(error)) return 'there';
  const failure = fromCloudError('try', error);
  if (failure?.type === 'NotYet') return 'wait';
  if (failure?.type === 'CloudUnavailable') return isThrottled(error) ? 'slower' : 'retry';
  return failure?.message.endsWith(', then try again.') ? 'ask' : 'final';
}

suite('answers of AWS', () => {
  let next: Answer;
  let clients: Clients;
  const open = (): Clients => {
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

  async function heard({ service, operation }: Answer): Promise<unknown> {
    const Command = (SDK[service] as Record<string, new (input: object) => never>)[`${operation}Command`]!;
    const client = clients[service] as { send(command: never): Promise<unknown> };
    const error: unknown = await client.send(new Command(INPUT)).catch((thrown: unknown) => thrown);
    if (!isThrottled(error)) return error;
    // Those that were told to slow down keep the next request waiting.
    close();
    clients = open();
    return error;
  }

  test('each means what those who heard it found out', async () => {
    const wrong: string[] = [];
    for (next of ANSWERS) {
      const { service, code, message, meaning } = next;
      const error = await heard(next);
      const found = understood(error);
      if (found !== meaning) wrong.push(`${service} ${code} "${message}": ${found}, not ${meaning}`);
      // What did nothing leaves the next attempt nothing to wait for.
      if (['slower', 'ask', 'wait'].includes(meaning) && !isRejectedByAws(error))
        wrong.push(`${code}: no refusal`);
    }
    assert.deepEqual(wrong, []);
    assert.ok(ANSWERS.length >= 150);
  });
});
