/** What a person reads of a failure: each row is one that happens, and its sentence. */
import {
  defaultFailureConverter,
  defaultPayloadConverter,
  encodeTimeoutType,
  type TimeoutType,
} from '@temporalio/common';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { programExitText } from '../../domain/failures/exit-reason.ts';
import { reasonOf, withRemark, truncateMiddle } from '../../domain/failures/failure.ts';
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
/** As the SDK makes it of what the server sends; `last` is what an earlier attempt has said. */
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
    'VpcLimitExceeded: The maximum number of VPCs has been reached. Ask for more in Service Quotas, or remove what is no longer needed, then try again.',
  ],
  [
    aws(
      403,
      'UnauthorizedOperation',
      'You are not authorized. User: a is not authorized to perform: ec2:RunInstances. Encoded authorization failure message: 4Hn9xZ-abc_DEF',
    ),
    'UnauthorizedOperation: You are not authorized. User: a is not authorized to perform: ec2:RunInstances. Use credentials that are valid and may do this, then try again.',
  ],
  [
    aws(500, 'InsufficientInstanceCapacity', 'We have no t4g.small in eu-central-1a.'),
    'InsufficientInstanceCapacity: We have no t4g.small in eu-central-1a. AWS has none left there at this moment: wait some minutes, or take another type or availability zone, then try again.',
  ],
  [aws(403, '403', 'UnknownError'), 'AWS answers 403 and does not say why'],
  [aws(403, 'Forbidden', 'UnknownError'), 'Forbidden: AWS answers 403 and does not say why'],
  [aws(503, 'SlowDown'), 'SlowDown: AWS answers 503 and does not say why'],
  [
    thrown('CredentialsProviderError', 'Could not load credentials from any providers'),
    'Could not load credentials from any providers',
  ],
  [
    network('ECONNREFUSED', { address: '10.0.0.1', port: 6443 }),
    'nobody listens at 10.0.0.1:6443 (ECONNREFUSED)',
  ],
  [network('ECONNRESET'), 'the connection was cut (ECONNRESET)'],
  [network('ETIMEDOUT', { address: '10.0.0.1', port: 2379 }), 'nobody answers at 10.0.0.1:2379 (ETIMEDOUT)'],
  [
    network('ENOTFOUND', { hostname: 'ec2.eu-south-9.amazonaws.com' }),
    'there is no such name at ec2.eu-south-9.amazonaws.com (ENOTFOUND)',
  ],
  [network('CERT_HAS_EXPIRED'), 'the certificate of the server has expired (CERT_HAS_EXPIRED)'],
  [
    thrown('TypeError', 'fetch failed', { cause: network('EHOSTUNREACH', { address: '10.0.0.7' }) }),
    'no way leads there at 10.0.0.7 (EHOSTUNREACH)',
  ],
  [
    thrown('AggregateError', '', {
      errors: ['::1', '127.0.0.1'].map((address) => network('ECONNREFUSED', { address, port: 1 })),
    }),
    'nobody listens at ::1:1 (ECONNREFUSED); nobody listens at 127.0.0.1:1 (ECONNREFUSED)',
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
  [wrapped('ActivityFailure', timeout('SCHEDULE_TO_START')), 'no worker has taken it up in time'],
  [
    wrapped('ActivityFailure', timeout('HEARTBEAT', 'waiting for web@3')),
    'the worker that was at it fell silent',
  ],
  [wrapped('ActivityFailure', timeout('START_TO_CLOSE')), 'it took longer than one attempt may'],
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
  [container(crashed(1)), [], 'container "web" ended with 1: it said nothing'],
  [
    container(crashed(0, '', 'Completed'), { restartCount: 1 }),
    [],
    'container "web" ended with 0: it ended by itself, and shall go on running',
  ],
  [
    container(BACK_OFF, { restartCount: 4, lastState: crashed(137, '', 'OOMKilled') }),
    [],
    'container "web" ended with 137 (it needed more memory than it may have), 4 times: it said nothing',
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
    `image "shop/web:2" cannot be had: ${NOT_FOUND}`,
  ],
  [
    container({ waiting: { reason: 'ErrImagePull', message: NOT_FOUND } }),
    [],
    `image "shop/web:2" cannot be had: ErrImagePull: ${NOT_FOUND}`,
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
    'container "web" runs and is not ready: Readiness probe failed: HTTP probe failed with statuscode: 503',
  ],
  [container({ running: {} }), [], 'container "web" runs and is not ready'],
  [
    {
      phase: 'Pending',
      conditions: [
        { type: 'PodScheduled', status: 'False', message: '0/3 nodes are available: 3 Insufficient cpu.' },
      ],
    },
    [],
    'no node takes it: 0/3 nodes are available: 3 Insufficient cpu.',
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

test('each failure has its sentence', () => {
  assert.ok(FAILURES.length + PODS.length >= 40);
  for (const [error, sentence] of FAILURES) assert.equal(reasonOf(error), sentence);
});

test('each pod that does not run says why', () => {
  for (const [pod, events, sentence] of PODS) assert.equal(whyPodIsNotReady(pod, events), sentence);
});

test('a program that failed is named with its last words, not with what it said before', () => {
  const said = [
    'Reading package lists...',
    '',
    'Building dependency tree...',
    'E: Unable to locate package x',
    '',
  ];
  const ended = (code: number, lines: readonly string[]) =>
    programExitText({ command: 'apt-get install x', code, said: lines });
  assert.equal(
    ended(100, ['Hit:1 http://deb', ...said]),
    '"apt-get install x" ended with 100: Reading package lists... / Building dependency tree... / E: Unable to locate package x',
  );
  assert.equal(ended(126, []), '"apt-get install x" ended with 126 (it cannot be executed) and said nothing');
});

test('what is too long loses its middle: the cause comes last', () => {
  const text = truncateMiddle(`Cannot start web: ${'x'.repeat(900)}: not found`, 60);
  assert.ok(text.length <= 60);
  assert.match(text, /^Cannot start web: x+ … x+: not found$/);
});

test('what became of an operation is said before the evidence', () => {
  assert.equal(withRemark('it failed', 'nothing was made'), 'it failed (nothing was made)');
  assert.equal(withRemark('it failed\na log', 'nothing was made'), 'it failed (nothing was made)\na log');
});
