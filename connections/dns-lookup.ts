import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { getServers } from 'node:dns';
import { connect, isIPv6 } from 'node:net';
import dnsPacket, { type Answer, type Packet } from 'dns-packet';
import {
  RECORD_TYPES,
  dnsRecordValues,
  type Dns,
  type DnsAnswerRecord,
  type DnsMessage,
  type RecordType,
} from '../domain/network/dns.ts';
import { ZonewrightError } from '../domain/errors.ts';
import { splitHostPort } from '../domain/network/host-port.ts';

export interface DnsSettings {
  /** Recursive resolvers as `address` or `address:port` (default: the system's resolvers). */
  readonly resolvers?: readonly string[];
  /** Port of authoritative name servers. */
  readonly port?: number;
}

interface Server {
  readonly address: string;
  readonly port: number;
}

export interface DnsQuestion {
  readonly name: string;
  readonly type: RecordType;
  /** False to query an authoritative server for its own data only. */
  readonly recursive: boolean;
}

const TIMEOUT_MS = 3_000;

/** Queries DNS servers directly, so results are what the public sees. Node's resolver hides authority sections. */
export class DnsLookup implements Dns {
  readonly #resolvers: readonly Server[];
  readonly #port: number;

  constructor(settings: DnsSettings = {}) {
    this.#port = settings.port ?? 53;
    this.#resolvers = (settings.resolvers ?? getServers()).map((text) => parseServer(text));
  }

  /** Tries the recursive resolvers in order until one responds. */
  async resolve(name: string, type: RecordType, signal: AbortSignal): Promise<string[]> {
    const message = await firstAnswer(this.#resolvers, { name, type, recursive: true }, signal);
    return dnsRecordValues(message.answers, type, name);
  }

  /** Resolves the addresses of the name servers and sends them a non-recursive query. */
  async askAuthority(
    nameServers: readonly string[],
    name: string,
    type: RecordType,
    signal: AbortSignal,
  ): Promise<DnsMessage> {
    const addresses = await Promise.all(
      nameServers.map((server) => this.resolve(server, 'A', signal).catch(() => [])),
    );
    const servers = addresses.flat().map((address) => ({ address, port: this.#port }));
    if (servers.length === 0) {
      throw new ZonewrightError(
        'CloudUnavailable',
        `Cannot query name servers ${nameServers.join(', ')}: none of them resolves to an address`,
      );
    }
    return firstAnswer(servers, { name, type, recursive: false }, signal);
  }
}

function parseServer(text: string): Server {
  if (isIPv6(text)) return { address: text, port: 53 };
  const { host, port } = splitHostPort(text);
  return { address: host, port: port || 53 };
}

async function firstAnswer(
  servers: readonly Server[],
  question: DnsQuestion,
  signal: AbortSignal,
): Promise<DnsMessage> {
  let lastError: unknown;
  for (const server of servers) {
    signal.throwIfAborted();
    try {
      const message = await queryServer(server, question);
      // Accept NOERROR (0) and NXDOMAIN (3). After SERVFAIL or REFUSED, try the next server.
      if (message.code === 0 || message.code === 3) return message;
      lastError = new Error(`${server.address} answered with code ${message.code}`);
    } catch (error) {
      lastError = error;
    }
  }
  throw new ZonewrightError(
    'CloudUnavailable',
    `Cannot look up "${question.name}": no name server responded`,
    {
      cause: lastError,
      details: { servers: servers.map(({ address, port }) => `${address}:${port}`) },
    },
  );
}

/** Queries over UDP, and again over TCP if the response is truncated. */
async function queryServer(server: Server, question: DnsQuestion): Promise<DnsMessage> {
  const query = buildQuery(question);
  const message = await queryOverUdp(server, query);
  return message.isTruncated ? queryOverTcp(server, query) : message;
}

function queryOverUdp({ address, port }: Server, query: Packet): Promise<DnsMessage> {
  return new Promise((resolve, reject) => {
    const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
    const timer = setTimeout(() => done(new Error(`${address}:${port} did not respond`)), TIMEOUT_MS);
    const done = (result: Error | DnsMessage) => {
      clearTimeout(timer);
      socket.close();
      if (result instanceof Error) reject(result);
      else resolve(result);
    };
    socket.once('error', done);
    // Unlike the callback of `connect`, this event does not fire if connecting fails.
    socket.once('connect', () => socket.send(dnsPacket.encode(query)));
    // A connected socket receives datagrams only from this server.
    socket.connect(port, address);
    socket.on('message', (bytes) => {
      if (bytes.length < 12 || bytes.readUInt16BE(0) !== query.id) return;
      done(decodeResponse(bytes));
    });
  });
}

function queryOverTcp({ address, port }: Server, query: Packet): Promise<DnsMessage> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: address, port, timeout: TIMEOUT_MS });
    let received = Buffer.alloc(0);
    socket.once('connect', () => socket.write(dnsPacket.streamEncode(query)));
    socket.on('data', (bytes: Buffer) => {
      received = Buffer.concat([received, bytes]);
      if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return;
      socket.destroy();
      const result = decodeResponse(received.subarray(2));
      if (result instanceof Error) reject(result);
      else resolve(result);
    });
    socket.on('timeout', () => socket.destroy(new Error(`${address}:${port} did not respond`)));
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`${address}:${port} closed the connection`)));
  });
}

function buildQuery({ name, type, recursive }: DnsQuestion): Packet {
  // dns-packet does not check label lengths, and would send a malformed query.
  if (name !== '' && name.split('.').some((label) => label.length === 0 || label.length > 63))
    throw new RangeError(`Cannot look up "${name}": expected labels of 1 to 63 characters`);
  return {
    type: 'query',
    id: randomInt(0x10000),
    flags: recursive ? dnsPacket.RECURSION_DESIRED : 0,
    questions: [{ name, type }],
  };
}

/** Decodes a DNS response. If it is malformed, the error is returned, not thrown, because callers are socket listeners. */
function decodeResponse(bytes: Buffer): DnsMessage | Error {
  try {
    const {
      id = 0,
      flags = 0,
      flag_tc,
      flag_aa,
      answers = [],
      authorities = [],
      additionals = [],
    } = dnsPacket.decode(bytes);
    return {
      id,
      isTruncated: flag_tc,
      isAuthoritative: flag_aa,
      code: flags & 0xf,
      answers: answers.flatMap(toRecords),
      authority: authorities.flatMap(toRecords),
      additional: additionals.flatMap(toRecords),
    };
  } catch (error) {
    return error as Error;
  }
}

/** Converts a dns-packet answer to a list of one record, or to an empty list for a record type that no caller uses. */
function toRecords(answer: Answer): DnsAnswerRecord[] {
  const record = (type: RecordType, ttl: number | undefined, value: string): DnsAnswerRecord[] => [
    { name: normalizeName(answer.name), type: RECORD_TYPES[type], ttl: ttl ?? 0, value },
  ];
  switch (answer.type) {
    case 'A':
    case 'AAAA':
      return record(answer.type, answer.ttl, answer.data);
    case 'NS':
    case 'CNAME':
      return record(answer.type, answer.ttl, normalizeName(answer.data));
    case 'SOA':
      return record(answer.type, answer.ttl, normalizeName(answer.data.mname));
    case 'TXT':
      return record(answer.type, answer.ttl, [answer.data].flat().join(''));
    default:
      return [];
  }
}

const normalizeName = (name: string): string => name.toLowerCase().replace(/\.$/, '');
