/** Serves what a bake downloads: Debian's packages, and the container runtime at the paths of its official releases. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  createReadStream,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { basename, dirname, join } from 'node:path';
import { obtainToolByName } from '../../../toolchain/index.ts';

export const RUNTIME_LIST = join(
  import.meta.dirname,
  '../../../examples/images/zone/files/container-runtime.txt',
);

const TAR = 'tar --sort=name --mtime=@0 --use-compress-program "gzip -1n" -cf "$1"';
/** The official files cannot be had without the internet, so Debian's builds are packed like them. By destination. */
const PACK = {
  '/usr': `${TAR} -C usr bin/containerd bin/containerd-shim-runc-v2 bin/ctr`,
  '/usr/sbin/runc': 'cp usr/sbin/runc "$1"',
  '/usr/lib/cni': `${TAR} -C usr/lib/cni .`,
};

/** Returns the list of the files' checksums, which takes the place of `RUNTIME_LIST`. */
function packRuntime(packages, folder) {
  mkdirSync(folder);
  for (const file of globSync(join(packages, '{containerd,runc,containernetworking-plugins}_*.deb')))
    execFileSync('dpkg-deb', ['--extract', file, folder]);
  const list = readFileSync(RUNTIME_LIST, 'utf8').replaceAll(/^amd64 \S+ (\S+) (\S+)$/gm, (_, url, to) => {
    const file = join(folder, basename(url));
    execFileSync('sh', ['-c', PACK[to], 'sh', file], { cwd: folder });
    return `amd64 ${createHash('sha256').update(readFileSync(file)).digest('hex')} ${url} ${to}`;
  });
  writeFileSync(join(folder, 'list'), list);
  return join(folder, 'list');
}

export async function serveDownloads(scratch, host) {
  const folders = [join(dirname(await obtainToolByName('stock-root')), 'archives'), join(scratch, 'runtime')];
  const runtimeList = packRuntime(...folders);
  const served = [];
  const server = createServer(({ url }, response) => {
    const name = basename(decodeURIComponent(url));
    const file = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
    if (file === undefined) return void response.writeHead(404).end();
    served.push(name);
    createReadStream(file).pipe(response.writeHead(200, { 'content-length': statSync(file).size }));
  }).listen(0, host);
  await once(server, 'listening');
  return { address: `${host}:${server.address().port}`, runtimeList, served, close: () => server.close() };
}
