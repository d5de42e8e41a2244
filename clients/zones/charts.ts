/** Charts are rendered by Helm when a zone is planned: what is approved is objects, and no release is left in the cluster. */
import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import { exactJson } from '../../domain/input/exact-json.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { BUILT_IN_APIS, definedApis } from '../../domain/zone/kubernetes/apis.ts';
import { MAX_RENDERED_BYTES, type ResourceSource } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { Hook, Installation } from '../../domain/zone/kubernetes/resource-stages.ts';
import { parseManifests } from './manifest-text.ts';
import { objectsIn, type FoundObject, type FoundValue } from './manifest-files.ts';

export interface Helm {
  /** Path of the program, obtained where a zone has a chart. */
  readonly program: () => Promise<string>;
  readonly kubernetesVersion: string;
}

/**
 * What `helm install` would create, each part in Helm's order.
 *
 * @param earlierApis what earlier entries of `resources` have defined, for `.Capabilities.APIVersions`
 * @throws {InvalidInput} with Helm's own words
 */
export async function renderChart(
  source: ResourceSource,
  folder: string,
  helm: Helm,
  earlierApis: readonly string[] = [],
): Promise<Installation<FoundObject>> {
  const render = (apis: readonly string[], ...options: string[]) =>
    template(source, folder, helm, [
      ...[...BUILT_IN_APIS, ...earlierApis, ...apis].map((api) => `--api-versions=${api}`),
      ...options,
    ]);
  const all = await render([], '--include-crds');
  const templates = await render([]);
  // Only a count tells where crds/ ends: its files often have "# Source:" lines of their own.
  const definitions = objectsIn(all.slice(0, all.length - templates.length));
  // Helm installs crds/ before it renders the templates.
  const defined = definitions.flatMap(({ object }) => definedApis(object));
  const documents = defined.length === 0 ? templates : await render(defined);
  const nameFor = nameGenerator(source.name);
  const annotated = documents.map((document) => ({ document, hook: hookOf(document.value) }));
  const hooksOf = (event: string): Hook<FoundObject>[] =>
    annotated
      .flatMap(({ document, hook }) => (hook?.events.includes(event) ? [{ document, ...hook }] : []))
      .toSorted((a, b) => a.weight - b.weight || Number(a.name > b.name) - Number(a.name < b.name))
      .map(({ document, policies }) => ({
        objects: objectsIn([document], nameFor),
        deleteBefore: policies.length === 0 || policies.includes('before-hook-creation'),
        deleteAfter: policies.includes('hook-succeeded'),
      }));
  const ordinary = annotated.flatMap(({ document, hook }) => (hook === undefined ? [document] : []));
  return {
    definitions,
    preInstall: hooksOf('pre-install'),
    objects: objectsIn(ordinary, nameFor),
    postInstall: hooksOf('post-install'),
  };
}

/** The API server would choose a random suffix. This one is the same in every plan and every attempt, so the object is created once. */
function nameGenerator(release: string): (prefix: string) => string {
  let count = 0;
  return (prefix) => `${prefix.slice(0, 58)}${sha256Hex(`${release}/${count++}`).slice(0, 5)}`;
}

const annotatedSchema = z.object({
  metadata: z.object({ name: z.string().catch(''), annotations: z.record(z.string(), z.unknown()) }),
});

interface HookAnnotations {
  readonly name: string;
  readonly events: readonly string[];
  readonly weight: number;
  readonly policies: readonly string[];
}

function hookOf(document: unknown): HookAnnotations | undefined {
  const { name = '', annotations = {} } = annotatedSchema.safeParse(document).data?.metadata ?? {};
  if (annotations['helm.sh/hook'] === undefined) return undefined;
  const textOf = (key: string): string => String((annotations[key] as string | number | undefined) ?? '');
  const listOf = (key: string): string[] =>
    textOf(key)
      .toLowerCase()
      .match(/[^\s,]+/g) ?? [];
  const weight = textOf('helm.sh/hook-weight');
  return {
    name,
    events: listOf('helm.sh/hook'),
    weight: /^[-+]?\d+$/.test(weight) ? Number(weight) : 0,
    policies: listOf('helm.sh/hook-delete-policy'),
  };
}

/** The documents that `helm template` prints, each with the file of the chart that it is from. */
async function template(
  { name, namespace, chart = '', values = {} }: ResourceSource,
  folder: string,
  helm: Helm,
  options: readonly string[],
): Promise<FoundValue[]> {
  const where = /^(oci|https?):\/\//.test(chart) ? chart : resolve(folder, chart);
  const common = [`--namespace=${namespace}`, `--kube-version=${helm.kubernetesVersion}`, '--values=-'];
  const args = ['template', name, where, ...common, ...options];
  const rendering = promisify(execFile)(await helm.program(), args, {
    maxBuffer: MAX_RENDERED_BYTES,
    timeout: 120_000,
  });
  // One that ends before it has read them says why.
  rendering.child.stdin?.on('error', () => undefined).end(exactJson(values));
  const { stdout } = await rendering.catch((cause: Error & { readonly stderr?: string }) => {
    const said = (cause.stderr || cause.message).replace(/^Error: |\s*Use --debug.*/gm, '').trim();
    const issue = { path: 'chart', value: chart, expected: `one that Helm renders: ${said}` };
    throw new InvalidInput(chart, [issue], { cause });
  });
  // Before the first file, Helm says what it has pulled from a registry.
  const [, ...files] = stdout.split(/^---\n# Source: /m);
  return files.flatMap((file) => {
    const end = file.indexOf('\n');
    const origin = file.slice(0, end);
    return parseManifests(file.slice(end + 1), origin).map(({ value }) => ({ value, origin }));
  });
}
