import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { TestEtcd } from './etcd-fixture.ts';
import { useTemporal } from '../clients/cli/cli.ts';

/** Runs `etcdctl snapshot save` into the etcd's folder, and returns the file's path. */
export async function saveSnapshot({ access, folder }: TestEtcd, name: string): Promise<string> {
  const { caFile, certFile, keyFile, endpoints } = access;
  const flags = [
    `--cacert=${caFile}`,
    `--cert=${certFile}`,
    `--key=${keyFile}`,
    `--endpoints=${endpoints[0]}`,
  ];
  execFileSync(await obtainToolByName('etcdctl'), [...flags, 'snapshot', 'save', join(folder, name)], {
    stdio: 'pipe',
  });
  return join(folder, name);
}

/** Writes and selects a context that has only a store. Its Temporal address is never used. */
export function useStore(env: Record<string, string>, aws: object, bucket: string): void {
  useTemporal(env, '127.0.0.1:1');
  const file = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts/test.yaml');
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), aws, store: { bucket } }));
}
