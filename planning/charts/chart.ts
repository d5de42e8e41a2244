/** A chart with its values, which can be rendered several times. Values reach Helm in files that only the user can read. */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { InvalidInput } from '../../domain/errors.ts';
import { hasUrlCredentials, redactUrls } from '../../domain/text/url-credentials.ts';
import { MAX_RENDERED_RESOURCES_BYTES } from '../../domain/zone/kubernetes/initial-resources.ts';
import { readPastLimit, readUserFile } from '../input/yaml-file.ts';
import type { DocumentWithOrigin } from '../kubernetes-manifests/files.ts';
import { decodeKubernetesManifest, parseKubernetesManifests } from '../kubernetes-manifests/text.ts';
import { withLookupServer, type LookupCluster } from '../zones/lookup-server.ts';
import { downloadPrivateChart } from '../zones/private-charts.ts';
import { documentsInHelmOutput, isRemoteChart, runHelm } from '../kubernetes-manifests/helm.ts';
import { assignmentsOf, type Assignment, type ChartOptions } from './options.ts';

export interface RenderSettings extends LookupCluster {
  readonly release: string;
  readonly namespace: string;
  /** The revision of the previous release, or 0 for an installation. */
  readonly after: number;
  /** Values of the previous release, which the user's values override. */
  readonly reused?: object | undefined;
}

export interface HelmRelease {
  readonly documents: DocumentWithOrigin[];
  readonly hooks: DocumentWithOrigin[];
  /** The values that the user has given, merged. */
  readonly values: object;
}

interface PrintedRelease {
  readonly manifest?: string;
  readonly hooks?: readonly { readonly path: string; readonly manifest: string }[];
  readonly config?: object;
}

/** What `--set` reads as a number, a boolean or null. No other flag of Helm gives it that type. */
const TYPED = /^(true|false|null|0|[-+]\d{1,18}|[1-9]\d{0,17})$/i;

export class Chart {
  /** Names the chart in messages. */
  readonly label: string;
  readonly #program: string;
  readonly #folder: string;
  #path = '';
  #valueFlags: string[] = [];
  #files = 0;

  private constructor(label: string, program: string, folder: string) {
    this.label = label;
    this.#program = program;
    this.#folder = folder;
  }

  /** Downloads the chart if it is remote, and reads its values. @throws {InvalidInput} */
  static async use<T>(
    source: string,
    options: ChartOptions,
    helm: () => Promise<string>,
    use: (chart: Chart) => Promise<T>,
  ): Promise<T> {
    const assignments = assignmentsOf(options);
    const files = await readValuesFiles(options.values ?? []);
    const chart = new Chart(
      redactUrls(source),
      await helm(),
      await mkdtemp(join(tmpdir(), 'zonewright-chart-')),
    );
    try {
      for (const bytes of files) chart.#valueFlags.push(`--values=${await chart.#write(bytes)}`);
      for (const one of assignments) chart.#valueFlags.push(...(await chart.#flagsFor(one)));
      chart.#path = await chart.#obtain(source, options);
      return await use(chart);
    } finally {
      await rm(chart.#folder, { recursive: true, force: true });
    }
  }

  async name(): Promise<string> {
    const [metadata] = parseKubernetesManifests(await this.#run(['show', 'chart', this.#path]), 'Chart.yaml');
    return String((metadata?.value as { name?: string } | undefined)?.name);
  }

  async hasDefinitions(): Promise<boolean> {
    return (await this.#run(['show', 'crds', this.#path])).trim() !== '';
  }

  /** Runs `helm upgrade --install` as a dry run. */
  async render(settings: RenderSettings): Promise<HelmRelease> {
    const printed = await this.#dryRun(['upgrade', '--install', '--output=json'], settings);
    const { manifest = '', hooks = [], config = {} } = JSON.parse(printed) as PrintedRelease;
    return {
      documents: documentsInHelmOutput(manifest),
      hooks: hooks.flatMap((one) => documentsInHelmOutput(`---\n# Source: ${one.path}\n${one.manifest}`)),
      values: config,
    };
  }

  /** The contents of `crds/`, of the chart and its enabled subcharts. */
  async definitions(settings: RenderSettings): Promise<DocumentWithOrigin[]> {
    const command = ['template', '--no-hooks', ...(settings.after > 0 ? ['--is-upgrade'] : [])];
    const template = async (...flags: string[]): Promise<DocumentWithOrigin[]> =>
      documentsInHelmOutput(await this.#dryRun([...command, ...flags], { ...settings, after: 0 }));
    const all = await template('--include-crds');
    const templates = await template();
    // Find the end of crds/ by counting, because its files often contain "# Source:" lines of their own.
    return all.slice(0, all.length - templates.length);
  }

  /** With its releases in memory, Helm asks the cluster only for capabilities and lookups. */
  async #dryRun(command: readonly string[], settings: RenderSettings): Promise<string> {
    const { release: name, namespace, after, reused } = settings;
    const chart = { metadata: { apiVersion: 'v2', name, version: '0.0.0' } };
    const previous = { name, namespace, version: after, info: { status: 'deployed' }, chart };
    const HELM_MEMORY_DRIVER_DATA = await this.#write(JSON.stringify(after === 0 ? [] : [previous]));
    const args = [
      ...command,
      '--dry-run=server',
      `--namespace=${namespace}`,
      ...(reused ? [`--values=${await this.#write(JSON.stringify(reused))}`] : []),
      ...this.#valueFlags,
    ];
    return withLookupServer(settings, (env) =>
      this.#run([...args, name, this.#path], { ...env, HELM_DRIVER: 'memory', HELM_MEMORY_DRIVER_DATA }),
    );
  }

  #run(args: readonly string[], env: NodeJS.ProcessEnv = process.env): Promise<string> {
    return runHelm(this.#program, args, { chart: this.label, env });
  }

  async #write(content: string | Uint8Array): Promise<string> {
    const path = join(this.#folder, `input-${++this.#files}`);
    await writeFile(path, content, { mode: 0o600 });
    return path;
  }

  /** Text can be a password, so it goes into a file instead of Helm's arguments. */
  async #flagsFor({ flag, key, value }: Assignment): Promise<string[]> {
    if (typeof value !== 'string') {
      const items = value.map((item, at) => this.#flagsFor({ flag, key: `${key}[${at}]`, value: item }));
      // The list replaces that of a values file.
      return [`--set-json=${key}=[]`, ...(await Promise.all(items)).flat()];
    }
    if (flag === '--set' && TYPED.test(value)) return [`--set=${key}=${value}`];
    const content = flag === '--set-file' ? await readValuesFile(value, flag) : value;
    return [`--set-file=${key}=${await this.#write(content)}`];
  }

  /** Downloads a remote chart once, so that all renderings are of the same version. */
  async #obtain(source: string, { version, plainHttp }: ChartOptions): Promise<string> {
    if (version !== undefined && !source.startsWith('oci://')) {
      const expected = 'no value: only an oci:// reference has several versions';
      throw new InvalidInput('the command', [{ path: '--version', value: version, expected }]);
    }
    if (!isRemoteChart(source)) return resolve(source);
    if (hasUrlCredentials(source))
      return downloadPrivateChart({ name: 'chart', chart: source }, this.#folder);
    const folder = await mkdtemp(join(this.#folder, 'download-'));
    const flags = [...(version ? [`--version=${version}`] : []), ...(plainHttp ? ['--plain-http'] : [])];
    const args = ['pull', source, `--destination=${folder}`, ...flags];
    await runHelm(this.#program, args, { chart: this.label, verb: 'download' });
    return join(folder, ...(await readdir(folder)).slice(0, 1));
  }
}

const readValuesFile = (path: string, flag: string): Promise<Uint8Array> =>
  path === '-'
    ? readPastLimit(process.stdin, MAX_RENDERED_RESOURCES_BYTES)
    : readUserFile(path, flag, MAX_RENDERED_RESOURCES_BYTES);

/** Reads each file once, because it can be a pipe. Helm's own syntax error would name the temporary copy. */
async function readValuesFiles(paths: readonly string[]): Promise<Uint8Array[]> {
  const files: Uint8Array[] = [];
  for (const path of paths) {
    const bytes = await readValuesFile(path, '--values');
    for (const { value, line } of parseKubernetesManifests(decodeKubernetesManifest(bytes), path))
      if (typeof value !== 'object' || Array.isArray(value))
        throw new InvalidInput(path, [
          {
            path: `line ${line}`,
            value: Array.isArray(value) ? 'a list' : `a ${typeof value}`,
            expected: 'a map of values',
          },
        ]);
    files.push(bytes);
  }
  return files;
}
