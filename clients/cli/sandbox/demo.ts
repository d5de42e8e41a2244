/** The demo that `zonewright start` runs: six workflows, each started by the command that a user would type. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CODE_ROOT } from '../../../bin/installation.ts';
import { EXIT, type ExitCode } from '../../../connections/errors.ts';
import { formatDuration } from '../../../domain/durations.ts';
import type { ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import {
  startHttpLoadGenerator,
  type LoadGenerator,
  type LoadTestReport,
} from '../../../sandbox/load/load.ts';
import { mergeLoadTestReports } from '../../../sandbox/load/merge-reports.ts';
import { readSandboxState } from '../../../sandbox/state.ts';
import { commandLine, formatCommandsWithComments, displayPath } from '../shell/invocation.ts';
import type { CommandResult, DemoNarrator } from './narrator.ts';

const SERVICES = join(CODE_ROOT, 'examples/services.yml');
/** Name of the service in `examples/services.yml`. */
export const DEMO_SERVICE = 'web';
const REQUESTS_PER_SECOND = 200;
export const DEMO_LOAD = `${REQUESTS_PER_SECOND} requests a second`;

export interface DemoZone {
  readonly zone: string;
  readonly domain: string;
  /** Elastic IP address of the first border, or the address and port of a light sandbox's router. */
  readonly border: string;
  /** Whether the zone file allows SSH, which tunnels and logs need. */
  readonly allowsSsh: boolean;
}

export interface DemoResult {
  readonly code: ExitCode;
  /** The JSON document of each command that ran, by the command's name. */
  readonly results: Readonly<Record<string, unknown>>;
  /** The requests during all commands except the bad release. */
  readonly load: LoadTestReport | undefined;
  readonly badReleaseLoad: LoadTestReport | undefined;
}

export interface Chapter {
  readonly title: string;
  readonly args: readonly string[];
  /** Whether requests are sent to the service while the command runs. */
  readonly underLoad?: boolean;
  /** Requests are meant to fail, so they are counted separately. */
  readonly isBadRelease?: true;
  /** The command is meant to fail, with a result that matches this. */
  readonly failsWith?: RegExp;
  /** The key of the command's result. Default: the command's name. */
  readonly name?: string;
  readonly before?: () => Promise<void>;
  readonly meanwhile?: (commandEnded: AbortSignal) => Promise<void>;
  /** Runs if the command succeeded, while requests are still sent. */
  readonly after?: () => Promise<void>;
}

const BAKE_TITLE = '1/6 Bake a machine image, and test it on a second machine';
const CREATE_TITLE = '2/6 Create a zone: network, certificate authorities, DNS, machines, Kubernetes';

/** Runs the demo's first two steps with one command: `zone create` also bakes the image if no verified one exists. */
export function createDemoZone(narrator: DemoNarrator, file: string): Promise<CommandResult> {
  const args = ['zone', 'create', displayPath(file), '--yes', '--reason', 'demo'];
  narrator.print(`\n── ${BAKE_TITLE}\n$ ${commandLine(args)}`);
  let baked = false;
  return narrator.run(args, ({ type }, plan) => {
    if (type === 'BakeAmi') baked = true;
    if (type !== 'CreateZone') return;
    if (!baked)
      narrator.print(
        `  The image was baked before and is reused; "${commandLine(['sandbox', 'reset'])}" deletes it.`,
      );
    narrator.print(`\n── ${CREATE_TITLE}`);
    if (narrator.verbose) return;
    for (const line of plan.match(/^ {2}(versions|costs) .*$/gm) ?? []) narrator.print(line);
  });
}

/**
 * Returns the demo's steps that run after the zone is created.
 *
 * @param home folder to write further versions of the example service to
 */
export function fullChapters({ zone }: DemoZone, home: string): readonly Chapter[] {
  return [
    {
      title: 'Deploy a service with five instances',
      args: ['service', 'apply', displayPath(SERVICES), '--zone', zone, '--soak', '1s', '--yes'],
    },
    {
      title: `3/6 Roll the service to a new version, under ${DEMO_LOAD}`,
      args: [
        'service',
        'roll',
        zone,
        DEMO_SERVICE,
        '--file',
        writeVersion(home, 'v2'),
        '--soak',
        '1s',
        '--yes',
      ],
      underLoad: true,
    },
    {
      title: 'Roll to a version that is healthy but answers with 500: the roll stops it and goes back',
      name: 'bad release',
      args: [
        'service',
        'roll',
        zone,
        DEMO_SERVICE,
        '--file',
        writeVersion(home, 'v3', FAILS_REQUESTS),
        '--on-failure',
        'roll-back',
        '--yes',
      ],
      underLoad: true,
      isBadRelease: true,
      failsWith: /the new instances failed .*everything was undone/,
    },
    { title: '4/6 Back up etcd, and verify the backup by restoring it', args: ['etcd', 'backup', zone] },
    { title: '5/6 Join a worker node', args: ['node', 'join', zone, '--yes'] },
    {
      title: `6/6 Drain and remove a worker node, under ${DEMO_LOAD}`,
      args: ['node', 'remove', zone, 'worker-0', '--yes'],
      underLoad: true,
    },
  ];
}

/** Health checks do not pass the router, so they lack this header. */
const FAILS_REQUESTS = "response.writeHead(request.headers['x-forwarded-for'] ? 500 : 200)";

function writeVersion(home: string, version: string, response = 'response'): string {
  mkdirSync(home, { recursive: true });
  const path = join(home, `services-${version}.yml`);
  writeFileSync(
    path,
    readFileSync(SERVICES, 'utf8')
      .replaceAll('web v1', `web ${version}`)
      .replace('response.end', `${response}.end`),
  );
  return path;
}

/** Runs the demo's steps that follow the zone's creation. Stops at the first failed command or failed HTTP request. */
export async function runDemoOperations(
  narrator: DemoNarrator,
  zone: DemoZone,
  chapters: readonly Chapter[],
): Promise<DemoResult> {
  const results: Record<string, unknown> = {};
  const reports: LoadTestReport[] = [];
  let badReleaseLoad: LoadTestReport | undefined;
  let code: ExitCode = EXIT.done;
  for (const chapter of chapters) {
    const { title, args, underLoad, name = args.slice(0, 2).join(' ') } = chapter;
    narrator.print(`\n── ${title}`);
    await chapter.before?.();
    const load = underLoad === true ? sendRequests(zone) : undefined;
    const began = performance.now();
    const result = await runChapter(narrator, chapter).catch(async (error: unknown) => {
      await load?.stop();
      throw error;
    });
    const took = formatDuration(performance.now() - began);
    const report = await load?.stop();
    code = result.code;
    results[name] = result.document;
    if (report !== undefined) narrator.print(`  ${loadText(report)}`);
    if (chapter.isBadRelease) badReleaseLoad = report;
    else if (report !== undefined) {
      reports.push(report);
      if (code === EXIT.done && report.failed > 0) code = EXIT.failed;
    }
    narrator.print(`  ${name}: ${took}`);
    if (code !== EXIT.done) break;
  }
  return { code, results, load: mergeLoadTestReports(reports), badReleaseLoad };
}

/** The demo's last line, which accounts for every request that was sent. */
export function formatDemoSummary({ code, load, badReleaseLoad: bad }: DemoResult): string {
  const ending = code === EXIT.done ? 'every step went as planned' : 'the last step did not succeed';
  const requests = load ? `; ${load.sent} requests, ${load.failed} failed` : '';
  const badRelease = bad
    ? `, not counting the bad release, during which ${bad.failed} of ${bad.sent} failed`
    : '';
  return ending + requests + badRelease;
}

async function runChapter(
  narrator: DemoNarrator,
  { args, meanwhile, after, failsWith }: Chapter,
): Promise<CommandResult> {
  narrator.print(`$ ${commandLine(args)}`);
  const ended = new AbortController();
  const [result] = await Promise.all([
    narrator.run(args).finally(() => ended.abort()),
    meanwhile?.(ended.signal),
  ]);
  if (result.text !== '') narrator.print(indentLines(result.text));
  if (result.code === EXIT.done) await after?.();
  if (failsWith === undefined) return result;
  return { ...result, code: failsWith.test(JSON.stringify(result)) ? EXIT.done : result.code || EXIT.failed };
}

export const indentLines = (text: string): string => text.trimEnd().replaceAll(/^/gm, '  ');

function sendRequests({ border, domain }: DemoZone): LoadGenerator {
  return startHttpLoadGenerator({
    url: `http://${border}/`,
    host: `${DEMO_SERVICE}.${domain}`,
    rate: REQUESTS_PER_SECOND,
    keepAlive: true,
  });
}

function loadText({ sent, failed, errors, answers, latency }: LoadTestReport): string {
  const causes = failed > 0 ? ` (${counts(errors)})` : '';
  return `${sent} requests, ${failed} failed${causes}; answered by ${counts(byVersion(answers))}; p50 ${latency.p50} ms, p99 ${latency.p99} ms`;
}

const counts = (all: Readonly<Record<string, number>>): string =>
  Object.entries(all)
    .map(([what, count]) => `${what}: ${count}`)
    .join(', ');

/** Sums the counts of responses such as `web v1 web-3` per service version, which is their first two words. */
function byVersion(answers: Readonly<Record<string, number>>): Record<string, number> {
  const sum: Record<string, number> = {};
  for (const [answer, count] of Object.entries(answers)) {
    const version = answer.split(' ').slice(0, 2).join(' ');
    sum[version] = (sum[version] ?? 0) + count;
  }
  return sum;
}

export interface DemoNextStepsOptions {
  readonly temporalUi: string;
  /** Whether the example service runs in the zone. */
  readonly hasService: boolean;
  /** The context that the user's own commands would use. */
  readonly userContext: string | undefined;
  /** In a light sandbox: the command line of a kubectl that reaches the zone. */
  readonly lightKubectl: string | undefined;
}

/** Commands to try in the zone that the demo leaves running. */
export function formatDemoNextSteps(
  { zone, domain, border, allowsSsh }: DemoZone,
  options: DemoNextStepsOptions,
): string {
  const { temporalUi, hasService, lightKubectl, userContext = 'sandbox' } = options;
  const hints: [applies: boolean, command: string, comment: string][] = [
    [
      userContext !== 'sandbox',
      'export ZONEWRIGHT_CONTEXT=sandbox',
      `run this first, because your current context is "${userContext}"`,
    ],
    [hasService, `curl http://${border}/${DEMO_SERVICE}`, 'call the service'],
    [hasService && allowsSsh, commandLine(['service', 'logs', zone, DEMO_SERVICE]), 'read its logs'],
    [allowsSsh, commandLine(['zone', 'tunnel', zone, '--', 'kubectl', 'get', 'nodes']), 'use kubectl'],
    [true, commandLine(['op', 'list', '--all']), 'list the operations'],
    [true, commandLine(['etcd', 'backups', zone]), 'list the backups'],
    [!lightKubectl, commandLine(['zone', 'destroy', zone]), 'delete the zone'],
    [
      true,
      commandLine(['sandbox', 'down']),
      lightKubectl ? 'stop everything' : 'stop everything; keeps baked images',
    ],
  ];
  return [
    '',
    `${domain} keeps running. The Temporal UI shows every workflow: ${temporalUi}`,
    process.env['SUDO_USER'] === undefined || process.getuid?.() !== 0 ? 'Try:' : 'Try, in a root shell:',
    ...formatCommandsWithComments(
      hints.filter(([applies]) => applies).map(([, command, comment]) => [command, comment]),
    ),
    ...(lightKubectl ? [`  ${lightKubectl} get pods`] : []),
  ].join('\n');
}

/** Extracts what the demo needs from a zone manifest. @throws {Error} if no border has an Elastic IP address */
export function demoZoneOf({ zone, domain, made, spec }: ZoneManifest): DemoZone {
  const light = readSandboxState()?.light;
  if (light) return { zone, domain, border: `127.0.0.1:${light.routerPort}`, allowsSsh: false };
  const association = made.find(({ kind }) => kind === 'elastic-ip-association');
  const allocation = (association?.plan as { allocationId?: string } | undefined)?.allocationId;
  const ip = made.find(({ kind, ref }) => kind === 'elastic-ip' && ref?.id === allocation)?.ref?.['publicIp'];
  if (typeof ip !== 'string') throw new Error(`Cannot find the border of "${domain}" in its zone manifest`);
  return { zone, domain, border: ip, allowsSsh: spec.border.sshFrom.length > 0 };
}
