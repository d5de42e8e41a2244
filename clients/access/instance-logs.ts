/** What the instances of a service write, asked of the API server by the person's own pass. */
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod } from '@kubernetes/client-node';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { NUMBER_LABEL, SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { lastLines, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { linesOf } from './lines.ts';
import type { Entry } from './credentials.ts';

export interface InstanceLogOptions extends LogFilter {
  /** Number of the only one that is meant. */
  readonly instance?: number;
  /** What containers wrote before they were started again. */
  readonly previous?: true;
}

/** Where the API server is reached, and as whom. */
export interface ApiServer {
  /** `127.0.0.1:16003` */
  readonly address: string;
  readonly entry: Entry;
}

/** Between two looks for instances that came meanwhile. */
const LOOK_MS = 1_000;
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;

/**
 * One container that cannot be read keeps no other from being.
 *
 * @param tell what was written, and why something could not be read
 * @param signal ends what follows; without `follow` it ends by itself
 */
export async function instanceLogs(
  server: ApiServer,
  service: string,
  wish: InstanceLogOptions,
  tell: { readonly line: (line: LogLine) => void; readonly problem: (text: string) => void },
  signal: AbortSignal,
): Promise<void> {
  const ask = (path: string) => answerOf(server, path, signal);
  const reading = new Map<string, Promise<unknown>>();
  /** When a container wrote what was heard last. */
  const heardAt = new Map<string, string>();
  const said = new Set<string>();
  const fail = (what: string) => (error: Error) => {
    const text = `${what}: ${error.message}`;
    if (!signal.aborted && !said.has(text)) tell.problem(text);
    said.add(text);
  };
  const begin = (writer: Writer, isFirst: boolean): void => {
    const since = heardAt.get(writer.id);
    const lines = read(ask, pathOf(writer, wish, { isFirst, since }), (line) => {
      // What it wrote in the same second comes again.
      if (since !== undefined && line.at <= since) return;
      heardAt.set(writer.id, line.at);
      tell.line({ from: writer.name, ...line });
    });
    // The way to one that runs on may be cut, by an hour of silence for example.
    const again = () => wish.follow && writer.isRunning && reading.delete(writer.id);
    reading.set(writer.id, lines.catch(fail(writer.name)).finally(again));
  };
  for (const writer of await writersOf(ask, service, wish)) begin(writer, true);
  while (wish.follow && !signal.aborted) {
    await sleep(LOOK_MS, undefined, { signal }).catch(() => undefined);
    const writers = await writersOf(ask, service, wish).catch(fail(service));
    for (const writer of writers ?? []) if (!reading.has(writer.id)) begin(writer, false);
  }
  await Promise.all(reading.values());
}

type Ask = (path: string) => Promise<IncomingMessage>;

/** A container, from its start to its end. */
interface Writer {
  readonly id: string;
  readonly pod: string;
  readonly container: string;
  readonly name: string;
  readonly isRunning: boolean;
}

async function writersOf(ask: Ask, service: string, wish: InstanceLogOptions): Promise<Writer[]> {
  const selector = encodeURIComponent(`${SERVICE_LABEL}=${service}`);
  const { items } = JSON.parse(await text(await ask(`${PODS}?labelSelector=${selector}`))) as {
    items: V1Pod[];
  };
  return items.flatMap(({ metadata, spec, status }) => {
    const number = metadata?.labels?.[NUMBER_LABEL] ?? '';
    if (wish.instance !== undefined && Number(number) !== wish.instance) return [];
    const instance = `${service}@${number}`;
    return (status?.containerStatuses ?? []).flatMap(({ name, containerID, restartCount, state }) => {
      // One that has not begun yet has written nothing.
      if (wish.previous ? restartCount === 0 : !containerID) return [];
      const isOnly = spec?.containers.length === 1;
      const pod = metadata?.name ?? '';
      return [
        {
          id: `${pod} ${containerID}`,
          pod,
          container: name,
          name: isOnly ? instance : `${instance}/${name}`,
          isRunning: state?.running !== undefined,
        },
      ];
    });
  });
}

interface From {
  /** What is there is wanted as the person said; of who came since, all of it. */
  readonly isFirst: boolean;
  /** Where it is read again. */
  readonly since: string | undefined;
}

function pathOf({ pod, container }: Writer, wish: InstanceLogOptions, { isFirst, since }: From): string {
  const last = wish.grep === undefined ? lastLines(wish) : undefined;
  const wanted = {
    ...(wish.since === undefined ? {} : { sinceSeconds: String(Math.ceil(wish.since / 1_000)) }),
    ...(isFirst && last !== undefined ? { tailLines: String(last) } : {}),
  };
  const query = new URLSearchParams({
    container,
    timestamps: 'true',
    ...(wish.follow ? { follow: 'true' } : {}),
    ...(wish.previous ? { previous: 'true' } : {}),
    ...(since === undefined ? wanted : { sinceTime: since }),
  });
  return `${PODS}/${pod}/log?${query.toString()}`;
}

async function read(
  ask: Ask,
  path: string,
  heard: (line: Pick<LogLine, 'at' | 'text'>) => void,
): Promise<void> {
  for await (const line of linesOf(await ask(path))) {
    const end = line.indexOf(' ');
    heard({ at: line.slice(0, end), text: line.slice(end + 1) });
  }
}

/** @throws {ClientError} with the API server's own words where it refuses */
async function answerOf(
  { address, entry }: ApiServer,
  path: string,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const { authority: ca, certificate: cert, privateKey: key } = entry;
  get(`https://${address}${path}`, { ca, cert, key, signal }, resolve).on('error', reject);
  const answer = await promise;
  if (answer.statusCode === 200) return answer;
  const said = await text(answer);
  const { message = said } = JSON.parse(said || '{}') as { message?: string };
  throw new ClientError(EXIT.failed, `Cannot read what instances wrote: ${message}`);
}
