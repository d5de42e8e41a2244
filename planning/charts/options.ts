/** Tells a chart from other input, and reads Helm's flags. */
import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { kubernetesObjectsIn } from '../kubernetes-manifests/files.ts';
import { isRemoteChart } from '../kubernetes-manifests/helm.ts';

export interface ChartOptions {
  readonly release?: string | undefined;
  readonly version?: string | undefined;
  readonly values?: readonly string[] | undefined;
  readonly set?: readonly string[] | undefined;
  readonly setString?: readonly string[] | undefined;
  readonly setFile?: readonly string[] | undefined;
  readonly reuseValues?: boolean | undefined;
  readonly resetValues?: boolean | undefined;
  readonly plainHttp?: boolean | undefined;
}

const FLAGS: Readonly<Record<keyof ChartOptions, string>> = {
  release: '--release',
  version: '--version',
  values: '--values',
  set: '--set',
  setString: '--set-string',
  setFile: '--set-file',
  reuseValues: '--reuse-values',
  resetValues: '--reset-values',
  plainHttp: '--plain-http',
};

/** True for a folder with a `Chart.yaml`, an archive, and a URL that is not also a path. */
export async function isChart(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined);
  if (found === undefined) return isRemoteChart(path);
  if (found.isDirectory())
    // A folder of plain manifests may have a file of that name.
    return readFile(join(path, 'Chart.yaml')).then(
      (bytes) => !isManifest(bytes),
      () => false,
    );
  // Reading from a pipe would consume it.
  if (!found.isFile() || path === '-') return false;
  return buffer(createReadStream(path, { end: 1 })).then(
    (start) => start.toString('hex') === '1f8b',
    () => false,
  );
}

function isManifest(bytes: Uint8Array): boolean {
  try {
    kubernetesObjectsIn(bytes, '');
    return true;
  } catch (error) {
    if (error instanceof InvalidInput) return false;
    throw error;
  }
}

/** @throws {ClientError} if a flag for charts is set */
export function refuseChartOptions(options: ChartOptions, input: string): void {
  const [, flag] = Object.entries(FLAGS).find(([key]) => options[key as keyof ChartOptions]) ?? [];
  if (flag !== undefined)
    throw new ClientError('usage', `Cannot use ${flag} with ${input}`, {
      expectation: 'a Helm chart: a folder with a Chart.yaml, an archive or an oci:// reference',
    });
}

export const hasValues = ({ values = [], set = [], setString = [], setFile = [] }: ChartOptions): boolean =>
  [values, set, setString, setFile].flat().length > 0;

/** Like Helm, a command without values reuses those of the previous release. */
export const reusesValues = (options: ChartOptions): boolean =>
  !options.resetValues && (options.reuseValues === true || !hasValues(options));

export interface Assignment {
  readonly flag: '--set' | '--set-string' | '--set-file';
  /** As Helm reads it, with its escapes. */
  readonly key: string;
  /** A list if it was written in braces. */
  readonly value: string | readonly string[];
}

const TEXT = String.raw`(?:\\[^]|[^\\,])*`;
const ASSIGNMENT = String.raw`((?:\\[^]|[^\\,=])+)=(?:\{((?:\\[^]|[^\\}])*)\}|(?!\{)(${TEXT}))(?:,|$)`;

const unescaped = (text: string): string => text.replaceAll(/\\([^])/g, '$1');

function assignmentsIn(flag: Assignment['flag'], text: string): Assignment[] {
  const matches = [...text.matchAll(new RegExp(ASSIGNMENT, 'gy'))];
  if (matches.map(([whole]) => whole).join('') !== text) {
    const value = `${/^[^=]*=/.exec(text)?.[0] ?? ''}…`;
    const expected = String.raw`key=value, or several with commas between them; write a comma in a value as \,`;
    throw new InvalidInput('the command', [{ path: flag, value, expected }]);
  }
  const itemsOf = (list: string): string[] =>
    [...`${list},`.matchAll(new RegExp(`(${TEXT}),`, 'gy'))].map(([, item = '']) => unescaped(item));
  return matches.map(([, key = '', list, value = '']) => ({
    flag,
    key,
    value: list === undefined ? unescaped(value) : itemsOf(list),
  }));
}

/** Splits the flags as Helm does, and leaves out each assignment that a later one overwrites. */
export function assignmentsOf({ set = [], setString = [], setFile = [] }: ChartOptions): Assignment[] {
  const all = [
    ...set.flatMap((text) => assignmentsIn('--set', text)),
    ...setString.flatMap((text) => assignmentsIn('--set-string', text)),
    ...setFile.flatMap((text) => assignmentsIn('--set-file', text)),
  ];
  const covers = (later: string, key: string): boolean =>
    key === later || key.startsWith(`${later}.`) || key.startsWith(`${later}[`);
  return all.filter(({ key }, at) => !all.slice(at + 1).some((later) => covers(later.key, key)));
}
