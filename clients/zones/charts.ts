/** Charts are rendered by Helm when a zone is planned: what is approved is objects, and no release is left in the cluster. */
import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import type { ResourceSource } from '../../domain/zone/initial-resources.ts';
import { parseManifests } from './manifest-text.ts';

export interface Helm {
  /** Path of the program, obtained where a zone has a chart. */
  readonly program: () => Promise<string>;
  readonly kubernetesVersion: string;
}

const hook = z.object({ metadata: z.object({ annotations: z.object({ 'helm.sh/hook': z.string() }) }) });

/** @throws {InvalidInput} with Helm's own words */
export async function renderChart(
  { name, namespace, chart = '', values = {} }: ResourceSource,
  folder: string,
  helm: Helm,
): Promise<unknown[]> {
  const where = /^(oci|https?):\/\//.test(chart) ? chart : resolve(folder, chart);
  const options = [
    `--namespace=${namespace}`,
    `--kube-version=${helm.kubernetesVersion}`,
    '--include-crds',
    '--values=-',
  ];
  const rendering = promisify(execFile)(await helm.program(), ['template', name, where, ...options], {
    maxBuffer: 64 * 2 ** 20,
    timeout: 120_000,
  });
  // One that ends before it has read them says why.
  rendering.child.stdin?.on('error', () => undefined).end(JSON.stringify(values));
  const { stdout } = await rendering.catch((cause: Error & { readonly stderr?: string }) => {
    const said = (cause.stderr || cause.message).replace(/^Error: |\s*Use --debug.*/gm, '').trim();
    throw new InvalidInput(
      chart,
      [{ path: 'chart', value: chart, expected: `one that Helm renders: ${said}` }],
      { cause },
    );
  });
  // Of a chart from a registry Helm says first what it has pulled.
  const documents = parseManifests(stdout.slice(Math.max(0, stdout.search(/^---$/m))), chart);
  // Hooks of tests, upgrades and deletions have no part in an installation.
  return documents.filter(
    (one) => hook.safeParse(one).data?.metadata.annotations['helm.sh/hook'].includes('-install') ?? true,
  );
}
