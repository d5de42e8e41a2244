/**
 * Replays recorded AWS calls and reports the responses that differ. To replay a file that `ZONEWRIGHT_RECORD` wrote
 * against the emulator, run `node test/activities/replayed-calls.ts FILE`.
 */
import * as ec2 from '@aws-sdk/client-ec2';
import * as iam from '@aws-sdk/client-iam';
import * as route53 from '@aws-sdk/client-route-53';
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { RecordedCall } from '../../activities/cloud/aws/recording.ts';
import { startCloud } from './emulator.ts';

/** S3 and KMS are omitted, because their payloads are not recorded. */
const PACKAGES: Readonly<Record<string, readonly [client: keyof WorkerAwsClients, commands: object]>> = {
  EC2: ['ec2', ec2],
  IAM: ['iam', iam],
  Route53: ['route53', route53],
};

type Send = (command: unknown) => Promise<object>;

/** How long a read is repeated until it matches the recording, to allow for state changes and stale reads. */
const READ_TIMEOUT_MS = 10_000;

/** @returns a line for each response that differs from the recorded one */
export async function replayCalls(
  calls: readonly RecordedCall[],
  clients: WorkerAwsClients,
  readTimeoutMs = READ_TIMEOUT_MS,
): Promise<string[]> {
  const ids = new Map<string, string>();
  const differences: string[] = [];
  for (const call of calls) {
    const [client, commands] = PACKAGES[call.service] ?? [];
    if (client === undefined || commands === undefined) continue;
    const Command = Reflect.get(commands, `${call.operation}Command`) as new (input: unknown) => unknown;
    const send: Send = (command) => (clients[client].send as Send).call(clients[client], command);
    const until = Date.now() + readTimeoutMs;
    for (;;) {
      const answer = await answerOf(() => send(new Command(withNewIds(call.input, ids))));
      const was = summarize(call);
      const is = summarize(answer);
      if (was !== is && Date.now() < until && /^(Describe|Get|List)/.test(call.operation)) {
        await pause(100);
        continue;
      }
      if (was !== is) differences.push(`${call.operation}: ${is}, recorded was ${was}`);
      mapIds(call.output, answer.output, ids);
      break;
    }
  }
  return differences;
}

type Answer = Pick<RecordedCall, 'output' | 'refused'>;

async function answerOf(send: () => Promise<object>): Promise<Answer> {
  try {
    return { output: await send() };
  } catch (error) {
    return { refused: { code: (error as Error).name, status: undefined } };
  }
}

/** Summarizes what callers depend on: the error code, or the length of each list and the resource states. */
function summarize({ output, refused }: Answer): string {
  if (refused) return refused.code;
  const states = [...leavesOf(output)].filter(([path]) => /(State|Status)(\.Name)?$/.test(path));
  const lists = Object.entries(output ?? {}).flatMap(([name, value]) =>
    Array.isArray(value) ? [`${value.length} ${name}`] : [],
  );
  return [...lists, ...states.map(([path, value]) => `${path} ${value}`)].toSorted().join(', ') || 'done';
}

/** Maps each recorded id to the new id at the same path in the response. */
function mapIds(was: unknown, is: unknown, ids: Map<string, string>): void {
  const now = new Map(leavesOf(is));
  for (const [path, value] of leavesOf(was)) {
    const successor = now.get(path);
    if (successor !== undefined && /(Id|ID|Arn)s?(\.\d+)?$/.test(path)) ids.set(value, successor);
  }
}

const withNewIds = (input: unknown, ids: ReadonlyMap<string, string>): unknown =>
  JSON.parse(JSON.stringify(input), (_, value: unknown) =>
    typeof value === 'string' ? (ids.get(value) ?? value) : value,
  );

function* leavesOf(value: unknown, path = ''): Iterable<readonly [path: string, text: string]> {
  if (typeof value === 'string') yield [path, value];
  if (typeof value !== 'object' || value === null || value instanceof Date) return;
  for (const [key, one] of Object.entries(value)) yield* leavesOf(one, path === '' ? key : `${path}.${key}`);
}

export const readCalls = (file: string): RecordedCall[] =>
  readFileSync(file, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as RecordedCall);

if (import.meta.main) {
  const cloud = await startCloud();
  const differences = await replayCalls(readCalls(process.argv[2] ?? ''), cloud.clients);
  process.stdout.write(differences.map((line) => `${line}\n`).join(''));
  await cloud.stop();
  process.exitCode = differences.length === 0 ? 0 : 1;
}
