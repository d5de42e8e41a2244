/** The messages that users see for real failures. Each table row is a failure and its expected message. */
import {
  defaultFailureConverter,
  defaultPayloadConverter,
  encodeTimeoutType,
  type TimeoutType,
} from '@temporalio/common';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { programExitText } from '../../domain/failures/exit-reason.ts';
import { reasonOf, appendToFirstLine, truncateMiddle } from '../../domain/failures/failure.ts';
import {
  whyPodIsNotReady,
  type ContainerStatusView,
  type PodEvent,
  type PodStatusView,
} from '../../domain/failures/pod.ts';

const thrown = (name: string, message: string, more: object = {}): Error =>
  Object.assign(new Error(message), { name, ...more });
const aws = (status: number, name: string, message = name) =>
  thrown(name, message, { $metadata: { httpStatusCode: status } });
const network = (code: string, more: object = {}) => thrown('Error', `connect ${code}`, { code, ...more });
const kubernetes = (code: number, body: object | string) =>
  thrown('Error', 'HTTP-Code', {
    code,
    headers: {},
    body: typeof body === 'string' ? body : JSON.stringify(body),
  });
const grpc = (code: number, status: string, details: string) =>
  thrown('Error', `${code} ${status}: ${details}`, { code, details, metadata: {} });
const wrapped = (name: string, cause: Error, more: object = {}) =>
  thrown(name, 'Activity task failed', { cause, ...more });
/** A timeout as the Temporal SDK decodes it. `last` is the failure message of the previous attempt. */
const timeout = (type: TimeoutType, last?: string) =>
  defaultFailureConverter.failureToError(
    {
      message: 'activity timeout',
      timeoutFailureInfo: { timeoutType: encodeTimeoutType(type) ?? null },
      cause: last === undefined ? null : { message: last, applicationFailureInfo: {} },
    },
    defaultPayloadConverter,
  );

const FAILURES: readonly (readonly [unknown, string])[] = [
  [
    aws(400, 'VpcLimitExceeded', 'The maximum number of VPCs has been reached.'),
    'VpcLimitExceeded: The maximum number of VPCs has been reached. Request an increase in Service Quotas, or remove what is no longer needed, then try again.',
  ],
  [
    aws(
      403,
      'UnauthorizedOperation',
      'You are not authorized. User: a is not authorized to perform: ec2:RunInstances. Encoded authorization failure message: 4Hn9xZ-abc_DEF',
    ),
    'UnauthorizedOperation: You are not authorized. User: a is not authorized to perform: ec2:RunInstances. Use valid credentials that have this permission, then try again.',
  ],
  [
    aws(500, 'InsufficientInstanceCapacity', 'We have no t4g.small in eu-central-1a.'),
    'InsufficientInstanceCapacity: We have no t4g.small in eu-central-1a. AWS has no capacity there right now: wait a few minutes, or use another instance type or availability zone, then try again.',
  ],
  [aws(403, '403', 'UnknownError'), 'AWS returned status 403 without a message'],
  [aws(403, 'Forbidden', 'UnknownError'), 'Forbidden: AWS returned status 403 without a message'],
  [aws(503, 'SlowDown'), 'SlowDown: AWS returned status 503 without a message'],
  [
    thrown('CredentialsProviderError', 'Could not load credentials from any providers'),
    'Could not load credentials from any providers',
  ],
  [
    network('ECONNREFUSED', { address: '10.0.0.1', port: 6443 }),
    'connection refused at 10.0.0.1:6443 (ECONNREFUSED)',
  ],
  [network('ECONNRESET'), 'the connection was reset (ECONNRESET)'],
  [
    network('ETIMEDOUT', { address: '10.0.0.1', port: 2379 }),
    'connection timed out at 10.0.0.1:2379 (ETIMEDOUT)',
  ],
  [
    network('ENOTFOUND', { hostname: 'ec2.eu-south-9.amazonaws.com' }),
    'host name not found at ec2.eu-south-9.amazonaws.com (ENOTFOUND)',
  ],
  [network('CERT_HAS_EXPIRED'), 'the certificate of the server has expired (CERT_HAS_EXPIRED)'],
  [
    thrown('TypeError', 'fetch failed', { cause: network('EHOSTUNREACH', { address: '10.0.0.7' }) }),
    'no route to host at 10.0.0.7 (EHOSTUNREACH)',
  ],
  [
    thrown('AggregateError', '', {
      errors: ['::1', '127.0.0.1'].map((address) => network('ECONNREFUSED', { address, port: 1 })),
    }),
    'connection refused at ::1:1 (ECONNREFUSED); connection refused at 127.0.0.1:1 (ECONNREFUSED)',
  ],
  [thrown('TimeoutError', 'The operation was aborted due to timeout'), 'no answer in time'],
  [
    kubernetes(403, { reason: 'Forbidden', message: 'pods is forbidden: User "x" cannot list' }),
    '403 Forbidden: pods is forbidden: User "x" cannot list',
  ],
  [kubernetes(502, 'bad gateway'), '502: bad gateway'],
  [
    grpc(14, 'UNAVAILABLE', 'No connection established. Last error: connect ECONNREFUSED 10.0.0.1:7233'),
    'No connection established. Last error: connect ECONNREFUSED 10.0.0.1:7233',
  ],
  [grpc(4, 'DEADLINE_EXCEEDED', 'Deadline exceeded after 5.001s,LB pick: 0.001s'), 'no answer in time'],
  [
    grpc(8, 'RESOURCE_EXHAUSTED', 'etcdserver: mvcc: database space exceeded'),
    'etcdserver: mvcc: database space exceeded',
  ],
  [
    wrapped(
      'ActivityFailure',
      thrown('ApplicationFailure', 'Cannot create vpc: no room', { type: 'CloudRefused' }),
    ),
    'Cannot create vpc: no room',
  ],
  [
    wrapped('ChildWorkflowFailure', wrapped('ActivityFailure', thrown('ApplicationFailure', 'no room'))),
    'no room',
  ],
  [wrapped('ActivityFailure', timeout('SCHEDULE_TO_CLOSE', 'waiting for web@3')), 'waiting for web@3'],
  [wrapped('ActivityFailure', timeout('SCHEDULE_TO_START')), 'no Temporal worker picked it up in time'],
  [
    wrapped('ActivityFailure', timeout('HEARTBEAT', 'waiting for web@3')),
    'the Temporal worker that ran it stopped sending heartbeats',
  ],
  [wrapped('ActivityFailure', timeout('START_TO_CLOSE')), 'the attempt timed out'],
  [thrown('TerminatedFailure', 'the zone is gone'), 'the zone is gone'],
  ['no error at all', 'no error at all'],
  [new RangeError(''), 'RangeError'],
];

const container = (
  state: ContainerStatusView['state'],
  more: Partial<ContainerStatusView> = {},
): PodStatusView => ({
  phase: 'Running',
  containerStatuses: [
    { name: 'web', image: 'shop/web:2', ready: false, restartCount: 0, ...(state && { state }), ...more },
  ],
});
const warning = (reason: string, message: string): PodEvent => ({ type: 'Warning', reason, message });
const crashed = (exitCode: number, message = '', reason = 'Error') => ({
  terminated: { exitCode, reason, message },
});
const BACK_OFF = {
  waiting: { reason: 'CrashLoopBackOff', message: 'back-off 40s restarting failed container' },
};
const NOT_FOUND =
  'rpc error: code = NotFound desc = failed to pull and unpack image "docker.io/shop/web:2": docker.io/shop/web:2: not found';

const PODS: readonly (readonly [PodStatusView, readonly PodEvent[], string])[] = [
  [
    container(BACK_OFF, { restartCount: 3, lastState: crashed(127, 'sh: tcpsvd: not found\n') }),
    [],
    'container "web" ended with 127 (no such command), 3 times: sh: tcpsvd: not found',
  ],
  [
    container(crashed(1, 'reading\nconfig\nError: no DB_URL\n  at main\n')),
    [],
    'container "web" ended with 1: config / Error: no DB_URL / at main\nreading\nconfig\nError: no DB_URL\n  at main',
  ],
  [container(crashed(1)), [], 'container "web" ended with 1: it wrote no output'],
  [
    container({ terminated: { exitCode: 1 } }),
    [],
    'container "web" ended with 1: "kubectl logs" may show why',
  ],
  [
    container(crashed(0, '', 'Completed'), { restartCount: 1 }),
    [],
    'container "web" ended with 0: it exited, but a service must keep running',
  ],
  [
    container(BACK_OFF, { restartCount: 4, lastState: crashed(137, '', 'OOMKilled') }),
    [],
    'container "web" ended with 137 (it exceeded its memory limit), 4 times: it wrote no output',
  ],
  [
    container(crashed(143)),
    [
      {
        type: 'Normal',
        reason: 'Killing',
        message: 'Container web failed liveness probe, will be restarted',
      },
    ],
    'container "web" ended with 143 (SIGTERM): Container web failed liveness probe, will be restarted',
  ],
  [
    container({ waiting: { reason: 'ImagePullBackOff', message: 'Back-off pulling image "shop/web:2"' } }),
    [
      warning('Failed', `Failed to pull image "shop/web:2": ${NOT_FOUND}`),
      warning('Failed', 'Error: ImagePullBackOff'),
    ],
    `image "shop/web:2" cannot be pulled: ${NOT_FOUND}`,
  ],
  [
    container({ waiting: { reason: 'ErrImagePull', message: NOT_FOUND } }),
    [],
    `image "shop/web:2" cannot be pulled: ErrImagePull: ${NOT_FOUND}`,
  ],
  [
    container({ waiting: { reason: 'CreateContainerConfigError', message: 'secret "db" not found' } }),
    [],
    'container "web" cannot be started: CreateContainerConfigError: secret "db" not found',
  ],
  [
    container({ waiting: { reason: 'ContainerCreating' } }),
    [warning('FailedMount', 'MountVolume.SetUp failed for volume "path-0": not a directory')],
    'MountVolume.SetUp failed for volume "path-0": not a directory',
  ],
  [container({ waiting: { reason: 'ContainerCreating' } }), [], 'container "web" is being prepared'],
  [
    container({ waiting: { reason: 'ContainerCreating' } }),
    [{ type: 'Normal', reason: 'Pulling', message: 'Pulling image "registry.example.com/web:1"' }],
    'image "registry.example.com/web:1" is being pulled',
  ],
  [
    container({ waiting: { reason: 'ContainerCreating' } }),
    [
      { type: 'Normal', reason: 'Pulling', message: 'Pulling image "registry.example.com/web:1"' },
      { type: 'Normal', reason: 'Pulled', message: 'Successfully pulled image' },
    ],
    'container "web" is being prepared',
  ],
  [
    container({ running: {} }),
    [warning('Unhealthy', 'Readiness probe failed: HTTP probe failed with statuscode: 503')],
    'container "web" is running but not ready: Readiness probe failed: HTTP probe failed with statuscode: 503',
  ],
  [container({ running: {} }), [], 'container "web" is running but not ready'],
  [
    {
      phase: 'Pending',
      conditions: [
        { type: 'PodScheduled', status: 'False', message: '0/3 nodes are available: 3 Insufficient cpu.' },
      ],
    },
    [],
    'it cannot be scheduled: 0/3 nodes are available: 3 Insufficient cpu.',
  ],
  [
    { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: ephemeral-storage.' },
    [],
    'Evicted: The node was low on resource: ephemeral-storage.',
  ],
  [
    {
      phase: 'Pending',
      initContainerStatuses: [
        { name: 'init', ready: false, restartCount: 0, state: crashed(2, 'no such table') },
      ],
      containerStatuses: [
        { name: 'web', ready: false, restartCount: 0, state: { waiting: { reason: 'PodInitializing' } } },
      ],
    },
    [],
    'container "init" ended with 2: no such table',
  ],
  [{ phase: 'Pending' }, [], 'it is being prepared'],
];

test('reasonOf() gives a readable message for each kind of failure', () => {
  assert.ok(FAILURES.length + PODS.length >= 40);
  for (const [error, sentence] of FAILURES) assert.equal(reasonOf(error), sentence);
});

test('whyPodIsNotReady() explains each pod state', () => {
  for (const [pod, events, sentence] of PODS) assert.equal(whyPodIsNotReady(pod, events), sentence);
});

test('a failed program is reported with only the last lines of its output', () => {
  const output = [
    'Reading package lists...',
    '',
    'Building dependency tree...',
    'E: Unable to locate package x',
    '',
  ];
  const ended = (code: number, lines: readonly string[]) =>
    programExitText({ command: 'apt-get install x', code, said: lines });
  assert.equal(
    ended(100, ['Hit:1 http://deb', ...output]),
    '"apt-get install x" ended with 100: Reading package lists... / Building dependency tree... / E: Unable to locate package x',
  );
  assert.equal(ended(126, []), '"apt-get install x" ended with 126 (it cannot be executed) and no output');
});

test('a long message is truncated in the middle, which keeps the cause at its end', () => {
  const text = truncateMiddle(`Cannot start web: ${'x'.repeat(900)}: not found`, 60);
  assert.ok(text.length <= 60);
  assert.match(text, /^Cannot start web: x+ … x+: not found$/);
});

test('appendToFirstLine() appends to the first line, before any log output', () => {
  assert.equal(appendToFirstLine('it failed', 'nothing was made'), 'it failed (nothing was made)');
  assert.equal(
    appendToFirstLine('it failed\na log', 'nothing was made'),
    'it failed (nothing was made)\na log',
  );
});
