/** Reads the logs of a service's instances from the Kubernetes API server, with the user's own credentials. */
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Pod } from '@kubernetes/client-node';
import { ClientError } from '../../connections/errors.ts';
import { INSTANCE_NUMBER_LABEL, SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import { tailLength, type LogLine, type LogFilter } from '../../domain/logs/logs.ts';
import { readStreamLines } from './lines.ts';
import type { ZoneCredentials } from './credentials.ts';
import { deploymentPodNumber, TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';
import { SAVED_LOGS_LABEL, type SavedLog } from '../../domain/applications/saved-logs.ts';
import type { ApplicationMember } from '../../domain/services/spec/deployment.ts';

export interface InstanceLogOptions extends LogFilter {
  /** Read only the logs of the service instance with this number, e.g. 7 for `web@7`. */
  readonly instance?: number;
  /** Read the logs from before each container's last restart. */
  readonly previous?: true;
  readonly namespace?: string | undefined;
  /** For an application without a Deployment: read the pods of these workloads instead. */
  readonly workloads?: readonly ApplicationMember[] | undefined;
}

/** The API server's address and the credentials for it. */
export interface ApiServerConnection {
  /** Host and port, e.g. `127.0.0.1:16003`. */
  readonly address: string;
  readonly entry: ZoneCredentials;
}

/** How often to poll for new service instances while following the logs. */
const POLL_MS = 1_000;
const podsIn = (namespace = SERVICES_NAMESPACE): string => `/api/v1/namespaces/${namespace}/pods`;

/**
 * Streams the logs of all containers of a service. An unreadable container does not affect the others.
 *
 * @param sink receives log lines and read errors
 * @param signal stops following; without `follow`, the call ends at the end of the logs
 */
export async function streamInstanceLogs(
  server: ApiServerConnection,
  service: string,
  options: InstanceLogOptions,
  sink: { readonly line: (line: LogLine) => void; readonly problem: (text: string) => void },
  signal: AbortSignal,
): Promise<void> {
  const request = (path: string) => apiGet(server, path, signal);
  const reading = new Map<string, Promise<unknown>>();
  /** Timestamp of the last line received from each container. */
  const lastTimestamps = new Map<string, string>();
  const reported = new Set<string>();
  const fail = (what: string) => (error: Error) => {
    const text = `${what}: ${error.message}`;
    if (!signal.aborted && !reported.has(text)) sink.problem(text);
    reported.add(text);
  };
  const begin = (run: ContainerRun, isFirst: boolean): void => {
    const since = lastTimestamps.get(run.id);
    const lines = read(request, pathOf(run, options, { isFirst, since }), (line) => {
      // After a reconnect, the API server repeats lines from the same second.
      if (since !== undefined && line.at <= since) return;
      lastTimestamps.set(run.id, line.at);
      sink.line({ from: run.name, ...line });
    });
    // The stream of a running container can break, e.g. after an hour without output, so reconnect on the next poll.
    const again = () => options.follow && run.isRunning && reading.delete(run.id);
    reading.set(run.id, lines.catch(fail(run.name)).finally(again));
  };
  const first = await listContainerRuns(request, service, options);
  const saved = await savedLines(request, service, options).catch((error: Error) => {
    // A user who may read logs, but no ConfigMaps, still gets those of the running pods.
    if (!error.message.includes('configmaps is forbidden')) fail(`the saved logs of ${service}`)(error);
  });
  for (const line of saved ?? []) if (!first.some(({ name }) => name === line.from)) sink.line(line);
  for (const run of first) begin(run, true);
  while (options.follow && !signal.aborted) {
    await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
    const runs = await listContainerRuns(request, service, options).catch(fail(service));
    for (const run of runs ?? []) if (!reading.has(run.id)) begin(run, false);
  }
  await Promise.all(reading.values());
}

type ApiRequest = (path: string) => Promise<IncomingMessage>;

/** The logs of a failed trial, whose pods have been stopped. */
async function savedLines(
  request: ApiRequest,
  service: string,
  options: InstanceLogOptions,
): Promise<LogLine[]> {
  const { namespace, instance, previous = false, since = Infinity, grep } = options;
  if (namespace === undefined) return [];
  const selector = encodeURIComponent(`${SAVED_LOGS_LABEL}=${service}`);
  const response = await request(`/api/v1/namespaces/${namespace}/configmaps?labelSelector=${selector}`);
  const { items } = JSON.parse(await text(response)) as { items: { data: { logs: string } }[] };
  const last = (grep === undefined ? tailLength(options) : undefined) ?? Infinity;
  return items
    .flatMap(({ data }) => JSON.parse(data.logs) as SavedLog[])
    .filter((log) => log.previous === previous && (instance ?? log.instance) === log.instance)
    .flatMap(({ lines, container, instance: number }) => {
      const from = `${service}@${number}${container ? `/${container}` : ''}`;
      return lines.slice(Math.max(0, lines.length - last)).map((line) => ({ from, ...parseLine(line) }));
    })
    .filter(({ at }) => Date.now() - Date.parse(at) <= since);
}

/** One run of a container. A restart gives it a new id. */
interface ContainerRun {
  readonly id: string;
  readonly pod: string;
  readonly namespace: string | undefined;
  readonly container: string;
  readonly name: string;
  readonly isRunning: boolean;
}

async function listPods(
  request: ApiRequest,
  service: string,
  { namespace, workloads }: InstanceLogOptions,
): Promise<V1Pod[]> {
  const list = async (path: string): Promise<V1Pod[]> =>
    (JSON.parse(await text(await request(path))) as { items: V1Pod[] }).items;
  if (workloads === undefined)
    return list(`${podsIn(namespace)}?labelSelector=${encodeURIComponent(`${SERVICE_LABEL}=${service}`)}`);
  const lists = [...Map.groupBy(workloads, (one) => one.namespace)].map(async ([place, some]) =>
    (await list(podsIn(place))).filter((pod) => some.some((one) => isPodOf(one, pod))),
  );
  return (await Promise.all(lists)).flat();
}

/** A CronJob names each of its Jobs after itself and the time. */
const isPodOf = ({ kind, name }: ApplicationMember, { metadata }: V1Pod): boolean =>
  [{ kind: 'Pod', name: metadata?.name ?? '' }, ...(metadata?.ownerReferences ?? [])].some((one) =>
    kind === 'CronJob'
      ? one.kind === 'Job' && one.name.replace(/-\d+$/, '') === name
      : one.kind === kind && one.name === name,
  );

async function listContainerRuns(
  request: ApiRequest,
  service: string,
  options: InstanceLogOptions,
): Promise<ContainerRun[]> {
  return (await listPods(request, service, options)).flatMap(({ metadata, spec, status }) => {
    const { [INSTANCE_NUMBER_LABEL]: ordinal, [TEMPLATE_HASH_LABEL]: hash = '' } = metadata?.labels ?? {};
    const number = ordinal ?? deploymentPodNumber(hash, status?.podIP);
    if (options.instance !== undefined && Number(number) !== options.instance) return [];
    const instance = options.workloads ? (metadata?.name ?? '') : `${service}@${number}`;
    return (status?.containerStatuses ?? []).flatMap(({ name, containerID, restartCount, state }) => {
      // A container that has not started has no logs.
      if (options.previous ? restartCount === 0 : !containerID) return [];
      const isOnly = spec?.containers.length === 1;
      const pod = metadata?.name ?? '';
      return [
        {
          id: `${pod} ${containerID}`,
          pod,
          namespace: metadata?.namespace,
          container: name,
          name: isOnly ? instance : `${instance}/${name}`,
          isRunning: state?.running !== undefined,
        },
      ];
    });
  });
}

interface LogPosition {
  /** True if the container existed when the command started. Only then is its log limited to the last lines. */
  readonly isFirst: boolean;
  /** Timestamp to resume from after a reconnect. */
  readonly since: string | undefined;
}

function pathOf(
  { pod, namespace, container }: ContainerRun,
  options: InstanceLogOptions,
  { isFirst, since }: LogPosition,
): string {
  const last = options.grep === undefined ? tailLength(options) : undefined;
  const wanted = {
    ...(options.since === undefined ? {} : { sinceSeconds: String(Math.ceil(options.since / 1_000)) }),
    ...(isFirst && last !== undefined ? { tailLines: String(last) } : {}),
  };
  const query = new URLSearchParams({
    container,
    timestamps: 'true',
    ...(options.follow ? { follow: 'true' } : {}),
    ...(options.previous ? { previous: 'true' } : {}),
    ...(since === undefined ? wanted : { sinceTime: since }),
  });
  return `${podsIn(namespace ?? options.namespace)}/${pod}/log?${query.toString()}`;
}

async function read(
  request: ApiRequest,
  path: string,
  onLine: (line: Pick<LogLine, 'at' | 'text'>) => void,
): Promise<void> {
  for await (const line of readStreamLines(await request(path))) onLine(parseLine(line));
}

function parseLine(line: string): Pick<LogLine, 'at' | 'text'> {
  const end = line.indexOf(' ');
  return { at: line.slice(0, end), text: line.slice(end + 1) };
}

/** @throws {ClientError} with the API server's message if the request fails */
async function apiGet(
  { address, entry }: ApiServerConnection,
  path: string,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  const { authority: ca, certificate: cert, privateKey: key } = entry;
  get(`https://${address}${path}`, { ca, cert, key, signal }, resolve).on('error', reject);
  const response = await promise;
  if (response.statusCode === 200) return response;
  const reported = await text(response);
  const { message = reported } = JSON.parse(reported || '{}') as { message?: string };
  throw new ClientError('failed', `Cannot read the logs of the service instances: ${message}`);
}
