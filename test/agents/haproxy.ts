/** Extracts HAProxy and its libraries from the machines' base system, without installing anything. */
import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';

/** Unpacks HAProxy into `folder` and returns the command line that runs it. */
export async function unpackHaproxy(folder: string): Promise<readonly [string, ...string[]]> {
  const members = ['./usr/sbin/haproxy', './usr/lib/*-linux-gnu/*.so*'];
  execFileSync('tar', ['-xf', await obtainToolByName('base-root'), '-C', folder, '--wildcards', ...members]);
  const [loader = ''] = globSync(join(folder, 'usr/lib/*-linux-gnu/ld-linux-*.so.*'));
  return [loader, '--library-path', join(loader, '..'), join(folder, 'usr/sbin/haproxy')];
}
