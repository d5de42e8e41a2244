/** The network of the users' computers: a public address in the sandbox's internet, and a resolver that caches. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startResolver } from '../../../sandbox/dns/resolver.ts';
import { internetNamespaceName, namespacePath, sandboxPrefix } from '../../../sandbox/network/names.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { RESOLVER_SETTINGS } from './settings.ts';

export const OFFICE_ADDRESS = '203.0.113.10';
const GATEWAY = '203.0.113.1';

/** @param replacedFiles by path, the file that programs in the office find there */
export async function openOffice(scratch, { addresses: { index } }, replacedFiles) {
  const office = `${sandboxPrefix(index)}office`;
  const internet = internetNamespaceName(index);
  const commands = `ip netns add ${office}
    ip -n ${internet} link add office type veth peer name eth0 netns ${office}
    ip -n ${internet} address add ${GATEWAY}/24 dev office
    ip -n ${internet} link set office up
    ip -n ${office} address add ${OFFICE_ADDRESS}/24 dev eth0
    ip -n ${office} link set lo up
    ip -n ${office} link set eth0 up
    ip -n ${office} route add default via ${GATEWAY}`;
  execFileSync('sh', ['-ec', commands]);
  const resolver = await startResolver({
    folder: join(scratch, 'resolver'),
    namespace: namespacePath(office),
    unbound: await obtainToolByName('unbound'),
    addresses: ['127.0.0.53'],
    settings: RESOLVER_SETTINGS,
  });
  const write = (name, text) => {
    writeFileSync(join(scratch, name), text, { mode: 0o755 });
    return join(scratch, name);
  };
  const mounts = Object.entries<string>({
    ...replacedFiles,
    '/etc/resolv.conf': write('resolv.conf', 'nameserver 127.0.0.53\n'),
    '/etc/hosts': write('hosts', '127.0.0.1 localhost\n'),
  }).map(([path, file]) => `mount --bind '${file}' '${path}'\n`);
  const inside = write('mount-files', `#!/bin/sh -e\n${mounts.join('')}exec "$@"\n`);
  return {
    /** Returns a program that runs the given one in the office. */
    wrap: (name, program) =>
      write(
        name,
        `#!/bin/sh\nexec nsenter --net=${namespacePath(office)} unshare --mount '${inside}' '${program}' "$@"\n`,
      ),
    close: () => resolver.close(),
  };
}
