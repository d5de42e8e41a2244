/** Downloads a program from its upstream release. A file with the wrong SHA-256 is never used. */
import { createHash } from 'node:crypto';
import { chmodSync, createWriteStream, mkdirSync, renameSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Platform } from './platform.ts';
import { type BuildContext, ChecksumError, type ToolPackage } from './tool.ts';
import { text as readText } from 'node:stream/consumers';
import { TRANSFER_IDLE_MS, progressBar } from '../domain/transfers.ts';
import { resumingDownload, retryTransfer } from '../connections/transfers.ts';
import { dispatcherByOrigin } from '../connections/dispatchers.ts';

const CONNECT_TIMEOUT_MS = 3_000;
/** Short, because a computer without the internet goes on to the tool's next source. */
const FIRST_REQUEST_PAUSES_MS = [250, 1_000];

/** One file of a release. */
export interface Download {
  readonly url: string;
  /** The pinned checksum, or else the URL of the checksum file that upstream publishes. */
  readonly sha256: string | { readonly url: string };
  /** Destination path in the package. For an archive: the members to extract, each with its destination. */
  readonly to: string | { readonly members: Readonly<Record<string, string>> };
}

export interface PrebuiltPackage extends ToolPackage {
  readonly downloads: (platform: Platform) => readonly Download[];
}

export function definePrebuiltPackage(
  name: string,
  version: string,
  downloads: PrebuiltPackage['downloads'],
): PrebuiltPackage {
  return {
    name,
    version,
    from: 'release',
    seconds: 15,
    crossPlatform: true,
    downloads,
    cacheKey: async ({ platform }) => [JSON.stringify(downloads(platform))],
    make: async (folder, context) => {
      if (process.env['ZONEWRIGHT_RELEASE_DOWNLOADS'] === 'off')
        throw new Error('disabled by ZONEWRIGHT_RELEASE_DOWNLOADS=off');
      context.report(`downloading release ${version}`);
      for (const download of downloads(context.platform)) await fetchDownload(download, folder, context);
    },
  };
}

async function fetchDownload(
  { url, sha256, to }: Download,
  folder: string,
  context: BuildContext,
): Promise<void> {
  const expected = typeof sha256 === 'string' ? sha256 : await publishedChecksum(sha256.url, url, context);
  if (typeof to === 'string') {
    await downloadFile(url, expected, join(folder, to), context);
    chmodSync(join(folder, to), 0o755);
    return;
  }
  const archive = join(folder, '.archive');
  await downloadFile(url, expected, archive, context);
  await extractFilesFromTar(archive, to.members, folder, context);
  rmSync(archive);
}

/** Extracts files from a tar archive, using only options that macOS tar also supports. */
export async function extractFilesFromTar(
  archive: string,
  members: Readonly<Record<string, string>>,
  folder: string,
  context: BuildContext,
): Promise<void> {
  const unpacked = join(folder, '.unpacked');
  mkdirSync(unpacked);
  await context.run('tar', ['-xf', archive, '--no-same-owner', '-C', unpacked, ...Object.keys(members)]);
  for (const [member, to] of Object.entries(members)) {
    mkdirSync(dirname(join(folder, to)), { recursive: true });
    renameSync(join(unpacked, member), join(folder, to));
  }
  rmSync(unpacked, { recursive: true });
}

/** Downloads a file's published SHA-256. The checksum file holds one bare checksum, or `<checksum>  <name>` lines. */
async function publishedChecksum(url: string, fileUrl: string, context: BuildContext): Promise<string> {
  const text = await get(url, context, readText);
  for (const line of text.trim().split('\n')) {
    const [checksum = '', name] = line.trim().split(/\s+\*?/);
    const isOurs = name === undefined || basename(name) === basename(fileUrl);
    if (isOurs && /^[0-9a-f]{64}$/.test(checksum)) return checksum;
  }
  throw new Error(`${url} has no checksum of ${basename(fileUrl)}`);
}

async function downloadFile(url: string, sha256: string, to: string, context: BuildContext): Promise<void> {
  const hash = createHash('sha256');
  const hashing = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      hash.update(chunk);
      done(null, chunk);
    },
  });
  mkdirSync(dirname(to), { recursive: true });
  await get(url, context, (chunks) => pipeline(chunks, hashing, createWriteStream(to)));
  const actual = hash.digest('hex');
  if (actual !== sha256) throw new ChecksumError(`the SHA-256 of ${url} is ${actual}, expected ${sha256}`);
}

function dispatcherOf(undici: typeof import('undici')): import('undici').Dispatcher {
  const { HTTPS_PROXY, http_proxy, HTTP_PROXY } = process.env;
  // Unlike other clients, downloads of tools use `http_proxy` for HTTPS as well if there is no `https_proxy`.
  const env = { ...process.env, HTTPS_PROXY: HTTPS_PROXY || http_proxy || HTTP_PROXY };
  return dispatcherByOrigin(undici, env, {
    connectTimeout: CONNECT_TIMEOUT_MS,
    headersTimeout: TRANSFER_IDLE_MS,
  });
}

async function get<T>(
  url: string,
  context: BuildContext,
  read: (chunks: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T> {
  const undici = await import('undici');
  const dispatcher = dispatcherOf(undici);
  const { signal } = context;
  const request = async (offset: number): Promise<{ body: Readable; start: number; bytes: number }> => {
    const headers = { 'accept-encoding': 'identity', ...(offset > 0 && { range: `bytes=${offset}-` }) };
    const response = await undici.fetch(url, { headers, signal: signal ?? null, dispatcher });
    const { status, body } = response;
    if (!response.ok || body === null) throw Object.assign(new Error(`status ${status}`), { status });
    return {
      body: Readable.fromWeb(body),
      start: status === 206 ? offset : 0,
      bytes: Number(response.headers.get('content-length')),
    };
  };
  try {
    const first = await retryTransfer(() => request(0), { signal, pausesMs: FIRST_REQUEST_PAUSES_MS });
    const onBytes = progressBar(`downloading ${basename(url)}`, (line) => context.report(line));
    return await read(resumingDownload({ ...first, resume: request }, { signal, onBytes }));
  } catch (error) {
    // `fetch` throws a generic error. The reason is in its cause.
    const { message, cause } = error as Error;
    throw new Error(`cannot download ${url}: ${cause instanceof Error ? cause.message : message}`, {
      cause: error,
    });
  } finally {
    await dispatcher.destroy();
  }
}
