/** The three forms of `etcd open`: describe a snapshot, run a command against it, or export a namespace. */
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../../bin/installation.ts';
import { ClientError, EXIT, type ExitCode } from '../../../connections/errors.ts';
import type {
  OpenedSnapshot,
  SnapshotRequest,
  SnapshotSummary,
  UnreadableObjects,
  WithOpenedSnapshot,
} from '../../../domain/objects/opened-snapshot.ts';
import { objectListOf, objectListText } from '../../../domain/objects/summary.ts';
import { formatMegabytes, formatTable } from '../../../planning/text/table.ts';
import { executablesOnPath } from '../../../toolchain/on-path.ts';
import { runInForeground } from '../../access/foreground.ts';
import { resolveExecutable } from '../../access/programs.ts';
import type { Output } from '../../terminal/output.ts';

export interface OpenOptions extends Omit<SnapshotRequest, 'snapshot'> {
  readonly export?: string;
}

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

export async function openSnapshot(
  output: Output,
  snapshot: string,
  command: readonly string[],
  options: OpenOptions,
): Promise<ExitCode> {
  checkUsage(snapshot, command, options);
  // Loaded by path, because `clients/` must not import `workers/`.
  const { withOpenedSnapshot } = (await import(
    pathToFileURL(modulePath('workers/open-snapshot.ts')).href
  )) as { withOpenedSnapshot: WithOpenedSnapshot };
  const stopping = new AbortController();
  let stoppedBy: NodeJS.Signals | undefined;
  const stop = (name: NodeJS.Signals): void => {
    stoppedBy = name;
    stopping.abort();
  };
  for (const name of SIGNALS) process.on(name, stop);
  const run = { signal: stopping.signal, report: (line: string) => output.progress(line) };
  try {
    return await withOpenedSnapshot({ ...options, snapshot }, run, (opened) => {
      if (options.export !== undefined) return printNamespace(output, opened, options.export);
      return command.length > 0 ? runAgainst(output, opened, command, run.signal) : describe(output, opened);
    });
  } catch (error) {
    if (stoppedBy === undefined) throw error;
    return (128 + constants.signals[stoppedBy]) as ExitCode;
  } finally {
    for (const name of SIGNALS) process.off(name, stop);
  }
}

function checkUsage(snapshot: string, [program]: readonly string[], options: OpenOptions): void {
  const { zone, store, storeEndpoint, storeRegion, storeCacert } = options;
  if (zone === undefined && store !== undefined)
    throw new ClientError('usage', 'Cannot use --store without --zone', {
      expectation: 'the name of the zone or cluster in --zone',
    });
  const given = {
    '--store-endpoint': storeEndpoint,
    '--store-region': storeRegion,
    '--store-cacert': storeCacert,
  };
  for (const [flag, value] of Object.entries(given))
    if (value !== undefined && zone === undefined && !snapshot.startsWith('s3://'))
      throw new ClientError('usage', `Cannot use ${flag} with "${snapshot}"`, {
        expectation: 'an s3:// URL',
      });
  if (program === undefined) return;
  if (options.export !== undefined)
    throw new ClientError('usage', `Cannot both export a namespace and run "${program}"`, {
      expectation: 'either --export or a command',
    });
  if (
    program === 'kubectl' ||
    (program.includes('/') ? existsSync(program) : executablesOnPath(program).length > 0)
  )
    return;
  throw new ClientError('usage', `Cannot run "${program}": there is no such program`, {
    expectation: 'a command after "--"; to open a backup, use "zonewright etcd open BACKUP --zone NAME"',
  });
}

const unreadableText = ({ kind, count, first, reason }: UnreadableObjects): string =>
  `Cannot read ${kind} ${objectListText({ ...objectListOf(first, 300), count })}: ${reason}`;

const summaryText = ({
  revision,
  bytes,
  keys,
  hasChecksum,
  kubernetesVersion,
  objects,
  otherKeys,
}: SnapshotSummary): string =>
  [
    `Revision:   ${revision}`,
    `Size:       ${formatMegabytes(bytes)}, ${keys} keys`,
    `Checksum:   ${hasChecksum ? 'correct' : "none, as in a member's db file; the database's structure is intact"}`,
    `Kubernetes: ${kubernetesVersion ?? 'version not recorded'}`,
    ...otherKeys.map(
      ({ prefix, count }) => `Left out:   ${count} keys below ${prefix}, which the API server does not serve`,
    ),
    '',
    formatTable(
      ['namespace', 'kind', 'objects'],
      objects.map(({ namespace = '(cluster)', kind, count }) => [namespace, kind, String(count)]),
    ),
  ].join('\n');

async function describe(output: Output, opened: OpenedSnapshot): Promise<ExitCode> {
  const { summary } = opened;
  if (!output.json) output.line(summaryText(summary));
  const unreadable = await opened.serve((served) => served.check());
  const sum = (all: readonly { count: number }[]): number =>
    all.reduce((total, { count }) => total + count, 0);
  const total = sum(summary.objects);
  const lines = [
    '',
    ...unreadable.map(unreadableText),
    `${total - sum(unreadable)} of ${total} objects are readable`,
  ];
  output.result({ format: 'snapshot/1', ...summary, unreadable }, lines.join('\n'));
  return unreadable.some(({ cause }) => cause === 'wrong-key' || cause === 'damaged')
    ? EXIT.failed
    : EXIT.done;
}

const runAgainst = (
  output: Output,
  opened: OpenedSnapshot,
  [program = '', ...args]: readonly string[],
  signal: AbortSignal,
): Promise<ExitCode> =>
  opened.serve(async (served) => {
    for (const { prefix, count } of opened.summary.otherKeys)
      output.progress(`warning: the API server does not serve the ${count} keys below ${prefix}`);
    for (const { kind, first, reason } of await served.spotCheck())
      output.progress(`warning: cannot read objects such as ${kind} ${first.join()}: ${reason}`);
    const executable = await resolveExecutable(program, served.apiServerVersion, (line) =>
      output.progress(line),
    );
    signal.throwIfAborted();
    return runInForeground(output, executable, args, { ...process.env, ...served.env });
  });

async function printNamespace(output: Output, opened: OpenedSnapshot, namespace: string): Promise<ExitCode> {
  const { objects, notes, unreadable } = await opened.serve((served) => served.exportNamespace(namespace));
  const { manifestsYaml } = await import('../../../domain/objects/yaml.ts');
  const yaml = manifestsYaml(objects);
  for (const note of notes) output.progress(`note: ${note}`);
  if (output.json) output.result({ format: 'exported-namespace/1', namespace, yaml, notes, unreadable }, '');
  // `output` would redact the passwords in URLs, and so change the objects.
  else if (await new Promise((resolve) => process.stdout.write(yaml, resolve))) return EXIT.failed;
  for (const one of unreadable) output.progress(`error: ${unreadableText(one)}`);
  return unreadable.length === 0 ? EXIT.done : EXIT.failed;
}
