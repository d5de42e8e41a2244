/** Lets a zone that `init` wrote get its certificates in a sandbox, from Pebble instead of Let's Encrypt. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { parseDocument } from 'yaml';
import type { SandboxState } from '../../sandbox/state.ts';
import { fetchHttps } from '../agents/acme-fixture.ts';
import { until } from '../waiting.ts';
import { InternetServices } from '../zone/internet-services.ts';

export interface SandboxHttps {
  /** The root certificate that verifies the zone's certificates. */
  readonly caFile: string;
  /** Returns the body at an HTTPS URL, with the sandbox's DNS. Waits for the certificate, and verifies it. */
  curl(url: string): Promise<string>;
  /** Call it before the sandbox stops. */
  stop(): Promise<void>;
}

/** Starts the ACME server, and points the zone file at it. Writes its own files beside the zone file. */
export async function startAcmeFor(zoneFile: string, state: SandboxState): Promise<SandboxHttps> {
  const zone = parseDocument(readFileSync(zoneFile, 'utf8'));
  assert.ok(zone.has('https'), `${zoneFile} enables HTTPS`);
  const outside = await InternetServices.start(dirname(zoneFile), {}, state);
  zone.setIn(['https', 'directory'], outside.directory);
  zone.setIn(['https', 'authority'], outside.authority);
  writeFileSync(zoneFile, zone.toString());
  const caFile = join(dirname(zoneFile), 'acme-root.crt');
  writeFileSync(caFile, await until('the ACME root', 10, () => fetchHttps(outside.roots, outside.authority)));

  async function curl(url: string): Promise<string> {
    const { hostname } = new URL(url);
    const resolved = `${hostname}:443:${await outside.find(hostname)}`;
    const flags = ['-fsS', '--max-time', '10', '--noproxy', '*', '--cacert', caFile, '--resolve', resolved];
    return (await promisify(execFile)('curl', [...flags, url])).stdout;
  }
  return {
    caFile,
    curl: (url) => until(`an answer from ${url}`, 90, () => curl(url), 1_000),
    stop: () => outside.stop(),
  };
}
