/** Downloads charts whose URLs contain credentials, which would show in the process list if passed to Helm. */
import { writeFile, mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { InvalidInput } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { hasUrlCredentials } from '../../domain/text/url-credentials.ts';
import type { InitialResourceSource } from '../../domain/zone/kubernetes/initial-resources.ts';
import { withBasicAuth } from '../input/basic-auth.ts';
import { isChartUrl } from '../input/credentials-in-files.ts';

const TIMEOUT_MS = 120_000;

const isPrivate = ({ chart }: InitialResourceSource): boolean =>
  isChartUrl(chart) && hasUrlCredentials(chart);

/**
 * Downloads each chart whose URL contains credentials to a temporary file, and calls `use` with the updated sources.
 *
 * @throws {InvalidInput} if a chart cannot be downloaded
 */
export async function withDownloadedPrivateCharts<T>(
  sources: readonly InitialResourceSource[],
  use: (sources: readonly InitialResourceSource[]) => Promise<T>,
): Promise<T> {
  if (!sources.some(isPrivate)) return use(sources);
  await using folder = await mkdtempDisposable(join(tmpdir(), 'zonewright-charts-'));
  const local: InitialResourceSource[] = [];
  for (const source of sources)
    local.push(
      isPrivate(source) ? { ...source, chart: await downloadPrivateChart(source, folder.path) } : source,
    );
  return await use(local);
}

/** Returns the path of the archive. */
export async function downloadPrivateChart(
  { name, chart = '' }: Pick<InitialResourceSource, 'name' | 'chart'>,
  folder: string,
): Promise<string> {
  const path = join(folder, `${name}.tgz`);
  try {
    const { url, headers } = withBasicAuth(chart);
    const response = await fetch(url, { headers, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const archive = Buffer.from(await response.arrayBuffer());
    if (!response.ok) throw new Error(`status ${response.status}`);
    await writeFile(path, archive);
    return path;
  } catch (error) {
    // Do not chain the cause: the error for a malformed URL contains that URL.
    const expected = `a chart that can be downloaded (${reasonOf(error)})`;
    throw new InvalidInput(name, [{ path: `${name}: chart`, value: chart, expected }]);
  }
}
