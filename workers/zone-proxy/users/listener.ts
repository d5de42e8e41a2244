/** The zone proxy's listener for users. It identifies each caller with AWS STS, and forwards only what that user may do. */
import { experimental, Server, status } from '@grpc/grpc-js';
import protos from '@temporalio/proto';
import { promisify } from 'node:util';
import type { EncryptionCodec } from '../../../connections/payloads/codec.ts';
import { REFUSAL_PREFIX } from '../../../connections/proxy-refusal.ts';
import { personWithArn } from '../../../domain/access.ts';
import { withEquivalentOperations } from '../../../domain/approvals/permissions.ts';
import type { ContextFile } from '../../../domain/context.ts';
import { GET_UI_PAGE, GET_CALLER_ADDRESS } from '../../../domain/users/protocol.ts';
import { UserRights } from '../../../domain/users/rights.ts';
import { writeLog } from '../../log.ts';
import { ZoneCertificateProvider, type ServerIdentity } from '../door.ts';
import {
  senderFor,
  serveMethod,
  withPresentNamespace,
  WORKFLOW_SERVICE,
  type IncomingCall,
  type Upstream,
} from '../relay.ts';
import { CHANGING_CALLS, READING_CALLS, RESPONSES_TO_CONFINED_USERS } from './calls.ts';
import { Refusal } from './refusal.ts';
import type { TokenVerifier } from './tokens.ts';
import { fetchUiPage } from './ui.ts';
import type { UserCall } from './user-call.ts';
import { lastingIdentity } from '../../../domain/aws/identities.ts';

export interface UserListenerOptions extends Upstream {
  /** The address to listen on, as `host:port`. */
  readonly listen: string;
  readonly identity: ServerIdentity;
  readonly codec: EncryptionCodec;
  readonly tokens: TokenVerifier;
  readonly context: Pick<ContextFile, 'people' | 'approvals' | 'temporal'>;
}

export interface UserListener {
  /** Switches to a renewed certificate. */
  present(identity: ServerIdentity): void;
  close(): void;
}

const SERVICES = {
  [WORKFLOW_SERVICE]: protos.temporal.api.workflowservice.v1.WorkflowService,
  '/temporal.api.operatorservice.v1.OperatorService/': protos.temporal.api.operatorservice.v1.OperatorService,
};

/** The protobuf services list their methods, but their type declarations do not say so. */
const methodsOf = (service: unknown): string[] => Object.keys((service as { methods: object }).methods);

const CONNECTION_LIMITS = {
  'grpc.keepalive_time_ms': 30_000,
  'grpc.keepalive_timeout_ms': 60_000,
  'grpc.max_connection_idle_ms': 600_000,
  'grpc.max_concurrent_streams': 256,
};

/** Longer reasons quote a user's oversized value, which must fill neither the log nor the response's headers. */
const MAX_REASON_LENGTH = 500;

export async function openUserListener(options: UserListenerOptions): Promise<UserListener> {
  const server = new Server(CONNECTION_LIMITS);
  // Refused methods are served too, so that their callers learn the reason.
  for (const [path, service] of Object.entries(SERVICES))
    for (const method of methodsOf(service))
      serveMethod(server, path + method, (incoming) =>
        asUser(incoming, method, options, (call) =>
          forward(method, withPresentNamespace(method, incoming.request, options), {
            ...call,
            send: senderFor(incoming, options, path),
          }),
        ),
      );
  serveMethod(server, GET_UI_PAGE, (incoming) =>
    asUser(incoming, 'the request', options, async (call) => {
      const page = await fetchUiPage(options.context.temporal, incoming.request.toString(), call);
      return Buffer.from(JSON.stringify(page));
    }),
  );
  serveMethod(server, GET_CALLER_ADDRESS, (incoming) =>
    asUser(incoming, 'the request', options, async () =>
      Buffer.from(incoming.getPeer().replaceAll(/^::ffff:|:\d+$/g, '')),
    ),
  );
  const certificates = new ZoneCertificateProvider(options.identity);
  const credentials = experimental.createCertificateProviderServerCredentials(certificates, null, false);
  await promisify(server.bindAsync.bind(server))(options.listen, credentials);
  // gRPC misses a certificate that it is given while it binds.
  certificates.present(options.identity);
  return { present: (identity) => certificates.present(identity), close: () => server.forceShutdown() };
}

/** Identifies the caller, runs `respond`, and words and logs any refusal. */
async function asUser(
  incoming: IncomingCall,
  what: string,
  options: UserListenerOptions,
  respond: (call: UserCall) => Promise<Buffer>,
): Promise<Buffer> {
  const { namespace, codec } = options;
  let rights: UserRights | undefined;
  try {
    rights = await identify(incoming, options);
    return await respond({ rights, namespace, codec, send: senderFor(incoming, options) });
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    const reason = error.message.slice(0, MAX_REASON_LENGTH).toWellFormed();
    const refused = rights === undefined ? 'the login' : what;
    if (error.code === status.PERMISSION_DENIED)
      writeLog({
        level: 'WARN',
        message: `refused ${refused} of ${rights?.person ?? incoming.getPeer()}`,
        error: reason,
      });
    error.message = `${REFUSAL_PREFIX} ${refused}: ${reason}`;
    throw error;
  }
}

async function identify(
  incoming: IncomingCall,
  { tokens, context }: UserListenerOptions,
): Promise<UserRights> {
  const { people = {}, approvals } = context;
  const aws = await tokens.signerOf(incoming);
  const listed = personWithArn(people, aws);
  if (listed === undefined) {
    const lasting = lastingIdentity(aws);
    const advice =
      lasting === aws
        ? ''
        : `; the session's name will change, so list the role "${lasting}", or set role_session_name in the AWS profile`;
    throw new Refusal(`"${aws}" is not listed under "people" in its context${advice}`);
  }
  return new UserRights(listed.person, listed.may, approvals && withEquivalentOperations(approvals));
}

async function forward(method: string, request: Buffer, call: UserCall): Promise<Buffer> {
  const check = READING_CALLS[method] ?? CHANGING_CALLS[method];
  if (check === undefined)
    throw new Refusal('users cannot make this call; it needs a direct connection to Temporal');
  const response = await call.send(method, await check(request, call));
  if (method in CHANGING_CALLS)
    writeLog({ level: 'INFO', message: `${call.rights.person} called ${method}` });
  const redact = call.rights.isConfined ? RESPONSES_TO_CONFINED_USERS[method] : undefined;
  return redact === undefined ? response : redact(response, call);
}
