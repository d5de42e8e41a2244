import { Server, status } from '@grpc/grpc-js';
import { promisify } from 'node:util';
import { EncryptionCodec, UnreadablePayload } from '../../connections/payloads/codec.ts';
import { writeLog } from '../log.ts';
import { ALLOWED_TEMPORAL_CALLS, type TemporalCallFilter, type ZoneProxyCaller } from './calls.ts';
import { ZoneCertificateProvider, type ZoneCaCertificates, type ServerIdentity } from './door.ts';
import { TaskTokenSecrets } from './identity.ts';
import { decryptTask, encryptRequest, retryRequest } from './payloads.ts';
import {
  senderFor,
  serveMethod,
  withPresentNamespace,
  WORKFLOW_SERVICE,
  type IncomingCall,
  type Sender,
  type Upstream,
} from './relay.ts';

export interface ZoneProxyOptions extends Upstream {
  /** The address to listen on, as `host:port`. */
  readonly listen: string;
  readonly identity: ServerIdentity;
  /** Decrypts the borders' tasks and encrypts their results (default: no keys). */
  readonly codec?: EncryptionCodec;
}

export interface ZoneProxy {
  readonly port: number;
  admit(authorities: ZoneCaCertificates): void;
  /** Switches to a renewed certificate. Task tokens that were handed out stay valid. */
  present(identity: ServerIdentity): void;
  close(): void;
}

const POLL = 'PollActivityTaskQueue';
const EMPTY = Buffer.alloc(0);
/**
 * gRPC keepalive settings that detect a border that has lost power and so closed no connection. Without them, its open
 * polls would keep receiving and losing tasks for another minute.
 */
const KEEPALIVE = { 'grpc.keepalive_time_ms': 5_000, 'grpc.keepalive_timeout_ms': 15_000 };

/**
 * Starts a gRPC proxy between borders and Temporal. Temporal has no access control per task queue, so the proxy restricts
 * each border to its own zone's queue. It is stateless: replicas only need to share the key.
 */
export async function openZoneProxy(options: ZoneProxyOptions): Promise<ZoneProxy> {
  const certificates = new ZoneCertificateProvider(options.identity);
  const secrets = new TaskTokenSecrets(options.identity);
  const server = new Server(KEEPALIVE);
  for (const [name, filter] of Object.entries(ALLOWED_TEMPORAL_CALLS))
    serveMethod(server, WORKFLOW_SERVICE + name, forward(name, filter, certificates, secrets, options));
  const port = await promisify(server.bindAsync.bind(server))(options.listen, certificates.credentials);
  return {
    port,
    admit: (authorities) => certificates.admit(authorities),
    present(identity) {
      secrets.add(identity);
      certificates.present(identity);
    },
    close: () => server.forceShutdown(),
  };
}

function forward(
  name: string,
  filter: TemporalCallFilter,
  certificates: ZoneCertificateProvider,
  secrets: TaskTokenSecrets,
  options: ZoneProxyOptions,
): (call: IncomingCall) => Promise<Buffer> {
  const { namespace, codec = new EncryptionCodec('') } = options;
  return async (call) => {
    const zone = certificates.zoneOf(call.getAuthContext()?.sslPeerCertificate);
    const caller: ZoneProxyCaller = {
      zone: zone ?? '',
      namespace,
      secret: secrets.current,
      accepted: secrets.accepted,
    };
    const allowed =
      zone === undefined
        ? undefined
        : filter.request(withPresentNamespace(name, call.request, options), caller);
    if (allowed === undefined) throw refusal(name, 'a border may only use the task queue of its own zone');
    const request = await encryptRequest(name, allowed, codec);
    if (request === undefined) throw refusal(name, 'a border must not send encrypted payloads');
    const send = senderFor(call, options);
    const received = await send(name, request);
    const response = name === POLL ? await decryptOrRetry(received, codec, namespace, send) : received;
    return filter.response?.(response, caller) ?? response;
  };
}

const refusal = (method: string, reason: string): Error =>
  Object.assign(new Error(`Cannot ${method}: ${reason}`), { code: status.PERMISSION_DENIED });

/** Decrypts a task. If that is impossible, returns the task to Temporal for a retry, and the border gets an empty poll. */
async function decryptOrRetry(
  task: Buffer,
  codec: EncryptionCodec,
  namespace: string,
  send: Sender,
): Promise<Buffer> {
  try {
    return await decryptTask(task, codec);
  } catch (error) {
    if (!(error instanceof UnreadablePayload)) throw error;
    writeLog({ level: 'WARN', message: 'cannot hand a task to a border', error: error.message });
    const reason = `The zone proxy cannot hand this task to the border. ${error.message}`;
    await send('RespondActivityTaskFailed', retryRequest(task, namespace, reason));
    return EMPTY;
  }
}
