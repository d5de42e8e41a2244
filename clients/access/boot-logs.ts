/** Reads a machine's console output from EC2 and its join log from the zone store. Neither needs the machine to be up. */
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import type { Instance } from '@aws-sdk/client-ec2';
import { loadEc2Sdk, withAws, type AwsClients } from '../../connections/aws.ts';
import { loadContext, type ZonewrightContext } from '../../connections/contexts.ts';
import { ClientError } from '../../connections/errors.ts';
import { listFolders, listObjects, readObjectText } from '../../connections/zone-store.ts';
import { isExternalHostId } from '../../domain/hosts.ts';
import {
  linesAddedSince,
  parseJoinLog,
  parseSavedConsoleKey,
  redactBootLog,
  type SavedConsole,
} from '../../domain/logs/boot-logs.ts';
import { grepExpression, tailLength, type LogFilter, type LogLine } from '../../domain/logs/logs.ts';
import { zoneStoreKeysOfMachine } from '../../domain/machine-config.ts';
import { TAG_PREFIX } from '../../domain/resources/resource.ts';
import { OPERATIONS_FOLDER } from '../../domain/store/operation-text.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { describeInstances } from '../../connections/ec2-readers.ts';
import { waitForShutdownSignal } from '../shutdown-signal.ts';
import { findZone } from '../../planning/zones/find-zone.ts';
import { listZoneMachines } from '../../planning/zones/machines.ts';

export const BOOT_LOG_POLL_MS = 2_000;

/** An instance that a zone has launched, whether or not it joined or still exists. */
export type BootedMachine = SavedConsole;

export class BootLogs {
  readonly #aws: Pick<AwsClients, 'ec2' | 's3'>;
  readonly #bucket: string;
  readonly #environment: string;
  /** The keys of the join logs by instance id. */
  readonly #joinLogKeys = new Map<string, string>();

  constructor(aws: Pick<AwsClients, 'ec2' | 's3'>, { store, environment }: ZonewrightContext) {
    this.#aws = aws;
    this.#bucket = store.bucket;
    this.#environment = environment.domain;
  }

  /** The instances of a zone, newest first. EC2 lists a terminated one for about an hour. */
  async instancesOf(zone: string): Promise<BootedMachine[]> {
    const instances = await describeInstances(this.#aws, [
      { Name: `tag:${TAG_PREFIX}environment`, Values: [this.#environment] },
      { Name: `tag:${TAG_PREFIX}zone`, Values: [zone] },
    ]);
    return instances
      .toSorted((a, b) => Number(b.LaunchTime) - Number(a.LaunchTime))
      .map((instance) => ({ zone, machine: machineNameOf(instance), instanceId: instance.InstanceId ?? '' }));
  }

  /** The instances of a zone whose console output a rollback has saved, newest first. */
  async rolledBack(zone: string): Promise<(BootedMachine & { readonly key: string })[]> {
    return (await listObjects(this.#aws, this.#bucket, OPERATIONS_FOLDER))
      .toSorted((a, b) => Number(b.modifiedAt) - Number(a.modifiedAt))
      .flatMap(({ key }) => {
        const saved = parseSavedConsoleKey(key);
        return saved?.zone === zone ? [{ ...saved, key }] : [];
      });
  }

  /** The console output that EC2 has now. An unfinished last line is included only if `isFinal`. */
  async console({ instanceId }: BootedMachine, isFinal: boolean): Promise<string[]> {
    return readConsoleLines(this.#aws, instanceId, isFinal);
  }

  /** The console output that a rollback saved before it terminated the instance. */
  async savedConsole({ zone, instanceId }: BootedMachine): Promise<string[]> {
    const saved = (await this.rolledBack(zone)).find((one) => one.instanceId === instanceId);
    return consoleLines((saved && (await readObjectText(this.#aws, this.#bucket, saved.key))) ?? '');
  }

  /** The lines of the join log. Empty until the machine has reached the zone store. */
  async joinLog({ instanceId }: BootedMachine): Promise<string[]> {
    // A folder is named `<role id>:<instance id>`, and the manifest of a zone that was rolled back has no roles.
    if (!this.#joinLogKeys.has(instanceId))
      for (const folder of await listFolders(this.#aws, this.#bucket, 'machines/'))
        this.#joinLogKeys.set(folder.slice(folder.indexOf(':') + 1), zoneStoreKeysOfMachine(folder).log);
    const key = this.#joinLogKeys.get(instanceId);
    const text = key === undefined ? undefined : await readObjectText(this.#aws, this.#bucket, key);
    return redactBootLog(text ?? '')
      .split('\n')
      .filter(Boolean);
  }
}

const machineNameOf = ({ Tags = [] }: Instance): string =>
  Tags.find(({ Key }) => Key === `${TAG_PREFIX}step`)?.Value?.split('/')[1] ?? '';

/** Converts terminal output to lines without colours. Of a line that was redrawn, the last version is kept. */
const consoleLines = (text: string): string[] =>
  redactBootLog(stripVTControlCharacters(text))
    .split('\n')
    .map((line) => line.trimEnd().split('\r').at(-1) ?? '')
    .filter(Boolean);

/**
 * Calls `body` with the instance that has this machine name, instance id or node name. A name that several instances
 * have had means the one in the zone now, or else the newest.
 *
 * @throws {ClientError} if there is no such zone, or no trace of the machine
 */
export async function withBootedMachine<T>(
  zone: string,
  name: string,
  body: (logs: BootLogs, machine: BootedMachine) => Promise<T>,
): Promise<T> {
  const context = loadContext();
  const manifest = await findZone(zone, context);
  return withAws(context, async (aws) => {
    const logs = new BootLogs(aws, context);
    return body(logs, await findBootedMachine(logs, manifest, name));
  });
}

export async function findBootedMachine(
  logs: BootLogs,
  manifest: ZoneManifest,
  name: string,
): Promise<BootedMachine> {
  const { zone } = manifest;
  const current = listZoneMachines(manifest).flatMap(({ machine, instanceId }) =>
    instanceId === undefined ? [] : [{ zone, machine, instanceId }],
  );
  const known: BootedMachine[] = [];
  for (const list of [async () => current, () => logs.instancesOf(zone), () => logs.rolledBack(zone)]) {
    known.push(...(await list()));
    const found = known.find(
      ({ machine, instanceId }) => name === machine || name.split('.')[0] === instanceId,
    );
    if (found !== undefined) return found;
  }
  const names = [...new Set(known.map(({ machine }) => machine))].toSorted();
  throw new ClientError('usage', `Cannot find node "${name}" in zone "${zone}"`, {
    expectation:
      names.length === 0
        ? 'a zone that has launched a machine'
        : `one of ${names.join(', ')}, or the id of its EC2 instance`,
  });
}

/** Passes on the lines that a log gains after `shown`, until the user interrupts the command. */
export async function followLog(
  shown: readonly string[],
  read: () => Promise<readonly string[]>,
  onLines: (lines: readonly string[]) => void,
): Promise<void> {
  const stop = new AbortController();
  void waitForShutdownSignal().then(() => stop.abort());
  const isStillWanted = () => sleep(BOOT_LOG_POLL_MS, true, { signal: stop.signal }).catch(() => false);
  for (let before = shown; await isStillWanted();) {
    const now = await read();
    if (now.length === 0) continue;
    onLines(linesAddedSince(before, now));
    before = now;
  }
}

/** Streams a machine's join log to `onLine`. @throws {ClientError} if there is none, unless the log is followed */
export async function streamJoinLog(
  logs: BootLogs,
  machine: BootedMachine,
  filter: LogFilter,
  onLine: (line: LogLine) => void,
): Promise<void> {
  const lines = await logs.joinLog(machine);
  if (lines.length === 0 && !filter.follow) throw noJoinLog(machine);
  const pattern = grepExpression(filter.grep ?? '');
  const since = filter.since === undefined ? '' : new Date(Date.now() - filter.since).toISOString();
  const matching = (some: readonly string[]): LogLine[] =>
    parseJoinLog(some).filter(({ at, text }) => at >= since && pattern.test(text));
  const first = matching(lines);
  first.slice(Math.max(0, first.length - (tailLength(filter) ?? Infinity))).forEach(onLine);
  if (filter.follow)
    await followLog(
      lines,
      () => logs.joinLog(machine),
      (added) => matching(added).forEach(onLine),
    );
}

const noJoinLog = ({ zone, machine, instanceId }: BootedMachine): ClientError =>
  new ClientError('failed', `Cannot find a join log of "${machine}" (${instanceId}) in the zone store`, {
    expectation: `a machine that has reached the zone store and was not removed; ${
      isExternalHostId(instanceId)
        ? 'run "journalctl -u zonewright-join" on the host'
        : `try "zonewright node console ${zone} ${instanceId}"`
    }`,
  });

export async function readConsoleLines(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  instanceId: string,
  isFinal: boolean,
): Promise<string[]> {
  const get = (Latest: boolean) =>
    ec2.send(
      new (loadEc2Sdk().GetConsoleOutputCommand)({ InstanceId: instanceId, ...(Latest && { Latest }) }),
    );
  // Only Nitro instances have the latest output. Others have what EC2 buffered at their last start or stop.
  const answer = await get(true)
    .catch((error: Error) => (error.name === 'UnsupportedOperation' ? get(false) : Promise.reject(error)))
    .catch((error: Error) =>
      error.name === 'InvalidInstanceID.NotFound' ? undefined : Promise.reject(error),
    );
  const text = Buffer.from(answer?.Output ?? '', 'base64').toString();
  return consoleLines(isFinal ? text : text.slice(0, text.lastIndexOf('\n') + 1));
}
