import {
  Metadata,
  Server,
  status,
  type Client,
  type handleUnaryCall,
  type ServerUnaryCall,
  type ServiceError,
} from '@grpc/grpc-js';
import { promisify } from 'node:util';
import { CALLS, type Call, type Caller } from './calls.ts';
import { Door, type Authorities, type Identity } from './door.ts';
import { TokenSecrets } from './identity.ts';

export interface ZoneProxyOptions {
  /** `host:port` */
  readonly listen: string;
  readonly identity: Identity;
  /** The way to Temporal. */
  readonly temporal: Client;
  readonly namespace: string;
  readonly apiKey?: string | undefined;
}

export interface ZoneProxy {
  readonly port: number;
  admit(authorities: Authorities): void;
  /** Switches to a renewed certificate. Task tokens that were handed out stay valid. */
  present(identity: Identity): void;
  close(): void;
}

const SERVICE = '/temporal.api.workflowservice.v1.WorkflowService/';
/** What Temporal may know of a client; the rest of what borders say of themselves ends here. */
const PASSED_ON = ['client-name', 'client-version', 'supported-server-versions', 'supported-features'];
/** A border that loses its power closes nothing: its polls would take tasks from the other borders for a minute more. */
const KEEPALIVE = { 'grpc.keepalive_time_ms': 5_000, 'grpc.keepalive_timeout_ms': 15_000 };
const asItIs = (bytes: Buffer): Buffer => bytes;

/**
 * Stands between borders and Temporal, which itself knows no queue that is closed to anybody: each may work on the queue
 * of its own zone. It keeps nothing, so there may be several of the same key.
 */
export async function openZoneProxy(options: ZoneProxyOptions): Promise<ZoneProxy> {
  const door = new Door(options.identity);
  const secrets = new TokenSecrets(options.identity);
  const server = new Server(KEEPALIVE);
  const about = { requestStream: false, responseStream: false, requestSerialize: asItIs } as const;
  const names = Object.keys(CALLS);
  server.addService(
    Object.fromEntries(
      names.map((name) => [
        name,
        {
          ...about,
          path: SERVICE + name,
          requestDeserialize: asItIs,
          responseSerialize: asItIs,
          responseDeserialize: asItIs,
        },
      ]),
    ),
    Object.fromEntries(names.map((name) => [name, passOn(name, CALLS[name]!, door, secrets, options)])),
  );
  const port = await promisify(server.bindAsync.bind(server))(options.listen, door.credentials);
  return {
    port,
    admit: (authorities) => door.admit(authorities),
    present(identity) {
      secrets.add(identity);
      door.present(identity);
    },
    close: () => server.forceShutdown(),
  };
}

function passOn(
  name: string,
  { request, response = asItIs }: Call,
  door: Door,
  secrets: TokenSecrets,
  { temporal, namespace, apiKey }: ZoneProxyOptions,
): handleUnaryCall<Buffer, Buffer> {
  return (call, answer) => {
    const zone = door.zoneOf(call.getAuthContext()?.sslPeerCertificate);
    const caller: Caller = {
      zone: zone ?? '',
      namespace,
      secret: secrets.current,
      accepted: secrets.accepted,
    };
    const asked = zone === undefined ? undefined : request(call.request, caller);
    if (asked === undefined)
      return answer({
        code: status.PERMISSION_DENIED,
        details: `Cannot ${name}: a border works on the queue of its own zone`,
      });
    const metadata = metadataOf(call, namespace, apiKey);
    const options = { deadline: call.getDeadline() };
    const passed = temporal.makeUnaryRequest(
      ...([SERVICE + name, asItIs, asItIs, asked, metadata, options] as const),
      (error: ServiceError | null, bytes?: Buffer) =>
        error ? answer(error) : answer(null, response(bytes ?? Buffer.alloc(0), caller)),
    );
    // A task that is given to nobody would be lost until it times out.
    call.on('cancelled', () => passed.cancel());
  };
}

function metadataOf(
  { metadata }: ServerUnaryCall<Buffer, Buffer>,
  namespace: string,
  apiKey: string | undefined,
): Metadata {
  const passed = new Metadata();
  for (const key of PASSED_ON) for (const value of metadata.get(key)) passed.add(key, value);
  passed.set('temporal-namespace', namespace);
  if (apiKey !== undefined) passed.set('authorization', `Bearer ${apiKey}`);
  return passed;
}
