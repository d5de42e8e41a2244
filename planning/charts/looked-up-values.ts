/**
 * Finds where a chart puts what it has looked up. A template can transform a value in any way, so the chart is rendered
 * again with other values, and the two results are compared.
 */
import { isConfiguration } from '../../domain/applications/bundle.ts';
import {
  mapData,
  PLACEHOLDER_PREFIX,
  placeholderOf,
  PLACEHOLDERS,
} from '../../domain/applications/charts.ts';
import { CONCEALED_ANNOTATION, leavesOf, MIN_DISTINCT_LENGTH } from '../../domain/applications/concealed.ts';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { printable } from '../../domain/text/printable.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { decodeValue } from '../../domain/zone/kubernetes/kept-values.ts';
import { isKubernetesSecret } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { labelOf } from '../applications/read.ts';
import type { ObjectWithOrigin } from '../kubernetes-manifests/files.ts';
import type { Chart } from './chart.ts';
import { renderRelease, withAnnotation, type ClusterSettings, type Rendering } from './render.ts';

const HIDDEN = '(hidden)';

const toBase64 = (text: string): string => Buffer.from(text).toString('base64');
const toText = (base64: string): string => Buffer.from(base64, 'base64').toString();

/** Changes the Base64 values of the Secrets and ConfigMaps that a lookup finds. */
function withOtherValues(settings: ClusterSettings, change: (base64: string) => string): ClusterSettings {
  const changed = (object: KubernetesObject): KubernetesObject => {
    if (Array.isArray(object['items'])) return { ...object, items: object['items'].map(changed) };
    if (!isConfiguration(object) || object['data'] === undefined) return object;
    return mapData(object, object.kind === 'Secret' ? change : (text) => toText(change(toBase64(text))));
  };
  const find: ClusterSettings['find'] = async (lookup) => {
    const found = await settings.find(lookup);
    return found && changed(found);
  };
  return { ...settings, find };
}

/** Replaces placeholders, also in Base64. */
const replacePlaceholders = (text: string, replace: (placeholder: string) => string): string =>
  text
    .replace(/endrZXB0[\w+/]{43,46}={0,2}/g, (encoded) =>
      toBase64(toText(encoded).replace(PLACEHOLDERS, replace)),
    )
    .replace(PLACEHOLDERS, replace);

const holdsPlaceholder = (text: string): boolean =>
  new RegExp(`${PLACEHOLDER_PREFIX}|endrZXB0`, 'i').test(text);

const withoutPlaceholders = (error: InvalidInput): InvalidInput =>
  new InvalidInput(
    error.what,
    error.issues.map((issue) => ({
      ...issue,
      expected: issue.expected.replace(/(zwkept|endrZXB0)[\w+/=]*/gi, HIDDEN),
    })),
  );

const attempt = (chart: Chart, settings: ClusterSettings): Promise<Rendering | InvalidInput> =>
  renderRelease(chart, settings).catch((error: unknown) => {
    if (error instanceof InvalidInput) return error;
    throw error;
  });

function twinOf({ object }: ObjectWithOrigin, other: Rendering | InvalidInput): KubernetesObject | undefined {
  const placeOf = ({ kind, metadata }: KubernetesObject): string =>
    [kind, metadata.namespace, metadata.name].join();
  if (other instanceof InvalidInput) return undefined;
  return other.objects.find((one) => placeOf(one.object) === placeOf(object))?.object;
}

/** Finds an object whose name is random, or looked up, by its position in its template. */
function renamedTwinOf(
  one: ObjectWithOrigin,
  real: Rendering,
  other: Rendering | InvalidInput,
): KubernetesObject | undefined {
  if (other instanceof InvalidInput) return undefined;
  const siblingsIn = ({ objects }: Rendering): ObjectWithOrigin[] =>
    objects.filter(({ origin, object }) => origin === one.origin && object.kind === one.object.kind);
  const siblings = siblingsIn(real);
  const twins = siblingsIn(other);
  return siblings.length === twins.length ? twins[siblings.indexOf(one)]?.object : undefined;
}

/** Plans and records already hide a pod's checksums. */
const isChecksum = (path: string): boolean => /\.annotations\..*checksum/i.test(path);

/** Renders with the cluster's values, and marks the fields outside Secrets that depend on them. */
export async function renderConcealing(chart: Chart, settings: ClusterSettings): Promise<Rendering> {
  const values = new Set<string>();
  let readsValues = false;
  const recording = withOtherValues(settings, (value) => (values.add(value).add(toText(value)), value));
  const find: ClusterSettings['find'] = (lookup) => {
    readsValues ||= ['Secret', 'ConfigMap'].includes(lookup.kind);
    return recording.find(lookup);
  };
  const real = await attempt(chart, { ...settings, find });
  if (real instanceof InvalidInput && values.size === 0) throw real;
  if (!(real instanceof InvalidInput) && !readsValues) return real;
  // This also finds the copies of a password that the chart has only just generated.
  const other = await attempt(chart, withOtherValues(settings, placeholderOf));
  if (real instanceof InvalidInput)
    throw other instanceof InvalidInput ? withoutPlaceholders(other) : withheld(real);
  const known = [...values].filter(({ length }) => length >= MIN_DISTINCT_LENGTH);
  return { ...real, objects: real.objects.map((one) => concealed(one, real, other, known)) };
}

/** Keeps only the template's name and line. */
function withheld({ what, message }: InvalidInput): InvalidInput {
  const [place = 'a template'] = /[\w./-]+\/templates\/[\w./-]+(:\d+)?/.exec(message) ?? [];
  const expected = `a chart that Helm can render: ${place} fails because of a looked-up value. The error may quote that value and is withheld; "helm upgrade --dry-run=server" shows it`;
  return new InvalidInput(what, [{ path: 'chart', value: what, expected }]);
}

/** The fields that a plan or a record cannot do without. */
const NEEDED =
  /^metadata\.name$|\.(initC|c)ontainers\.[^.]+\.(image|name)$|\.env\.[^.]+\.name$|\.host$|\.http\.paths\.\d+\.path$/;

/** @param values what the chart has read, for an object that the other rendering lacks */
function concealed(
  one: ObjectWithOrigin,
  real: Rendering,
  other: Rendering | InvalidInput,
  values: readonly string[],
): ObjectWithOrigin {
  const twin = twinOf(one, other) ?? renamedTwinOf(one, real, other);
  const others = twin && leavesOf(twin);
  const holdsValue = (leaf: unknown, path: string): boolean =>
    values.some((value) => String(leaf).includes(value) && !String(others?.get(path)).includes(value));
  const differing = [...leavesOf(one.object)].filter(
    ([path, leaf]) => !isChecksum(path) && (others ? others.get(path) !== leaf : holdsValue(leaf, path)),
  );
  // Without a second rendering, a name may hold a value by chance, such as that of the database's user.
  const [needed] = differing.find(([path, leaf]) => NEEDED.test(path) && holdsValue(leaf, path)) ?? [];
  if (needed !== undefined && !(other instanceof InvalidInput)) {
    const path = `${one.origin} (${one.object.kind}): ${needed.split('.').at(-1)}`;
    const expected =
      'a value that does not come from a Secret or a ConfigMap, because plans and records show it';
    throw new InvalidInput('the chart', [{ path, value: HIDDEN, expected }]);
  }
  const paths = differing
    .map(([path]) => path)
    .filter((path) => !NEEDED.test(path) && !/^(kind|apiVersion)$/.test(path));
  if (paths.length === 0 || isKubernetesSecret(one.object)) return one;
  return withAnnotation(one, CONCEALED_ANNOTATION, paths.join('\n'));
}

/** Swaps each digit of a placeholder for another. Doing so twice gives the placeholder back. */
const mirrored = (placeholder: string): string =>
  placeholder.replace(/(?<=^zwkept)[\da-f]{32}/, (digits) =>
    digits.replaceAll(/./g, (digit) => (15 - Number.parseInt(digit, 16)).toString(16)),
  );

/**
 * Renders for a user who gets placeholders.
 *
 * @throws {ClientError} unless the chart copies them unchanged, and only into Secrets
 */
export async function renderWithPlaceholders(chart: Chart, settings: ClusterSettings): Promise<Rendering> {
  let readsValues = false;
  const first = await attempt(
    chart,
    withOtherValues(settings, (value) => ((readsValues = true), value)),
  );
  if (first instanceof InvalidInput) throw withoutPlaceholders(first);
  if (!readsValues) return first;
  const mirror = (base64: string): string => btoa(replacePlaceholders(decodeValue(base64), mirrored));
  const second = await attempt(chart, withOtherValues(settings, mirror));
  for (const one of first.objects) {
    const twin = twinOf(one, second);
    const others = twin ? leavesOf(twin) : undefined;
    for (const [path, leaf] of leavesOf(one.object)) {
      const isData = isKubernetesSecret(one.object) && /^(data|stringData)\./.test(path);
      const decode = (value: unknown): string =>
        isData && path.startsWith('data') ? toText(String(value)) : String(value);
      const text = decode(leaf);
      const isCopy = decode(others?.get(path)) === (isData ? text.replace(PLACEHOLDERS, mirrored) : text);
      // An annotation, and the name of a hook, are often random on purpose.
      const mayDiffer =
        path.includes('.annotations.') ||
        (twin === undefined && !isData && !(second instanceof InvalidInput));
      if (holdsPlaceholder(isData ? text.replace(PLACEHOLDERS, '') : text) || !(isCopy || mayDiffer))
        throw needsValues(one, path);
    }
  }
  return first;
}

const needsValues = (one: ObjectWithOrigin, path: string): ClientError =>
  new ClientError(
    'refused',
    `Cannot render ${printable(path)} of ${labelOf(one)}: it is random or needs the value of a Secret, which you may not read`,
    {
      expectation:
        'an administrator to apply this chart, or a chart that only copies looked-up values into Secrets',
    },
  );
