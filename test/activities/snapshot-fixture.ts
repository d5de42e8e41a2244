import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { TestEtcd } from './etcd-fixture.ts';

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
