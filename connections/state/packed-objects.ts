import { gzip } from 'pako';
import type { BundledObject } from '../../domain/applications/bundle.ts';
import { stringifyExactJson } from '../../domain/input/exact-json.ts';

/**
 * Returns the `packed` field of a bundle. The bundle's digest covers these bytes, so pako compresses them: the output
 * of `node:zlib` differs between builds of Node and between operating systems.
 */
export const packObjects = (objects: readonly BundledObject[]): string =>
  gzip(stringifyExactJson(objects)).toBase64();
