/** Runs the CLI from the bundle that `bundle-cli.mjs` has built. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/**
 * The other commands are servers, or can load `workers/` into their own process. Beside the bundle, that would give the process
 * two copies of every class.
 */
const BUNDLED_COMMANDS = [
  '--help',
  '--version',
  'completion',
  'context',
  'help',
  'image',
  'init',
  'node',
  'op',
  'pki',
  'schedule',
  'secret',
  'service',
  'validate',
  'workers',
  'zone',
];

/**
 * With ZONEWRIGHT_DEBUG, every command runs unbundled, so that a stack trace names the modules.
 *
 * @param {readonly string[]} args
 * @param {NodeJS.ProcessEnv} env
 * @returns {boolean}
 */
export const isBundled = ([command, ...others], env = process.env) =>
  BUNDLED_COMMANDS.includes(command) &&
  !(command === 'node' && others.includes('roll')) &&
  !env.ZONEWRIGHT_DEBUG;

/**
 * Node's own code cache holds only the top level of a file, which is next to nothing in a bundle. So this saves the code that
 * V8 has compiled by the end of each command's first successful run.
 *
 * @param {string} folder holds the bundle
 * @param {string} cacheFolder
 */
export async function runBundle(folder, cacheFolder) {
  const filename = join(folder, 'cli.cjs');
  const source = readFileSync(filename);
  const cacheFile = join(cacheFolder, `cli-${process.version}-${process.arch}`, process.argv[2]);
  const checksum = crc32(source);
  const cachedData = readCachedCode(cacheFile, checksum);
  const script = new Script(`(function (module, require, __dirname) {${source.toString()}\n})`, {
    filename,
    cachedData,
  });
  const bundle = { exports: {} };
  script.runInThisContext()(bundle, createRequire(filename), folder);
  await bundle.exports.runCliProcess();
  const isCached = cachedData !== undefined && !script.cachedDataRejected;
  if (!isCached && !process.exitCode) writeCachedCode(cacheFile, checksum, script.createCachedData());
}

/**
 * V8 notices neither damaged code nor that of another source of the same length, so the file begins with a checksum of both.
 *
 * @param {string} file
 * @param {number} sourceChecksum
 * @returns {Buffer | undefined}
 */
function readCachedCode(file, sourceChecksum) {
  try {
    const content = readFileSync(file);
    const code = content.subarray(4);
    return content.readUInt32BE() === crc32(code, sourceChecksum) ? code : undefined;
  } catch {
    return undefined;
  }
}

/**
 * @param {string} file
 * @param {number} sourceChecksum
 * @param {Buffer} code
 */
function writeCachedCode(file, sourceChecksum, code) {
  const header = Buffer.alloc(4);
  header.writeUInt32BE(crc32(code, sourceChecksum));
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, Buffer.concat([header, code]));
  } catch {
    // Without a writable cache, the command only starts more slowly.
  }
}
