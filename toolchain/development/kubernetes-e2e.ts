/**
 * Builds Kubernetes' end-to-end test suite, and stand-ins for its container images because tests have no registry:
 *
 * - `agnhost`, `nautilus` and `nonewprivs` are the upstream programs, with Debian's `curl`, `nc`, `ip` and `dig`.
 * - `busybox` and `glibc-dns-testing` are Debian's BusyBox, bash, `dig` and `getent`.
 * - `nginx` is BusyBox's web server, and `pause` is a shell script that sleeps.
 */
import {
  chmodSync,
  cpSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { DEBIAN_SUITE, unpackDebianPackages } from '../debian-archive.ts';
import { buildGo, buildGoTests, goModuleCacheFolder, runGo, UNOPTIMIZED_LIBRARIES } from '../go-module.ts';
import { writeKubernetesGoModule } from '../kubernetes.ts';
import { writeContainerImagesTar } from './save-images.ts';
import type { BuildContext, Tool, ToolPackage } from '../tool.ts';

/** The version that `init` writes. */
const E2E_VERSION = '1.36.3';
/** The registry in the names of the stand-in images. No server has this name. */
export const E2E_REGISTRY = 'e2e-images.test';

const SUITE = 'k8s.io/kubernetes/test/e2e';
const PROGRAMS = {
  ginkgo: 'github.com/onsi/ginkgo/v2/ginkgo',
  agnhost: 'k8s.io/kubernetes/test/images/agnhost',
  nonewprivs: 'k8s.io/kubernetes/test/images/nonewprivs',
};
/** Files below Kubernetes' `test/` that the images are built from. */
const SOURCE_FILES = [
  'utils/image/manifest.go',
  'images/agnhost/porter/localhost.crt',
  'images/agnhost/porter/localhost.key',
  'images/nautilus/html/data.json',
];

const programs: ToolPackage = {
  name: 'kubernetes-e2e',
  version: E2E_VERSION,
  from: 'Go build',
  seconds: 320,
  cacheKey: async () => [SUITE, JSON.stringify(PROGRAMS), ...SOURCE_FILES],
  make: async (folder, context) => {
    const module = join(folder, 'module');
    await writeKubernetesGoModule(E2E_VERSION, Object.values(PROGRAMS), module, context);
    await runGo(['list', '-mod=mod', '-test', '-deps', SUITE], module, context, 'downloading Go modules');
    // The suite mostly waits for the cluster. With the same flags, the other programs reuse its compiled packages.
    const unoptimized = UNOPTIMIZED_LIBRARIES;
    await buildGoTests({ binaries: { 'e2e.test': SUITE }, unoptimized }, module, folder, context);
    await buildGo({ binaries: PROGRAMS, unoptimized }, module, folder, context);
    const source = join(goModuleCacheFolder(), `k8s.io/kubernetes@v${E2E_VERSION}`, 'test');
    for (const file of SOURCE_FILES) cpSync(join(source, file), join(folder, basename(file)));
    rmSync(module, { recursive: true });
  },
};

/** `e2e.test`, with `ginkgo` in the same folder. */
export const kubernetesE2e: Tool = {
  name: programs.name,
  version: programs.version,
  source: { kind: 'packages', packages: [programs], file: 'e2e.test' },
};

/** Not busybox-static, whose shell ignores PATH and runs its own `nc`, which lacks options that the tests use. */
const PACKAGES = ['bash', 'bind9-dnsutils', 'busybox', 'curl', 'iproute2', 'libc-bin', 'netcat-openbsd'];
const COPIED = ['agnhost', 'nonewprivs', 'localhost.crt', 'localhost.key', 'data.json'];
/** `sh` is bash, because Debian's BusyBox drops variables such as `data-1`. A test expects BusyBox's wording of `/bin/sh`. */
const LINKS = { 'usr/bin/sh': '/bin/bash', 'agnhost-2': 'agnhost', 'bin/nc': 'nc.openbsd' };

const HTDOCS = '/usr/share/nginx/html';
/** Process 1 ignores SIGTERM unless it has a handler, which would delay each pod's deletion by its grace period. */
const untilTerminated = (command: string): string =>
  `#!/bin/sh\ntrap 'exit 0' TERM INT\n${command} &\nwait $!\n`;
const FILES = {
  '/etc/passwd': 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n',
  '/etc/group': 'root:x:0:\nnobody:x:65534:\n',
  '/etc/nsswitch.conf': 'hosts: files dns\n',
  [`${HTDOCS}/index.html`]: '<html><body><h1>It works!</h1></body></html>\n',
  '/pause': untilTerminated('sleep 2147483647'),
  '/webserver': untilTerminated(`httpd -f -p 80 -h ${HTDOCS}`),
};

/** Image name → container configuration. */
const IMAGES = {
  agnhost: { Entrypoint: ['/agnhost'], Cmd: ['pause'] },
  busybox: { Cmd: ['sh'] },
  'glibc-dns-testing': { Cmd: ['bash'] },
  nautilus: { Entrypoint: ['/agnhost'], Cmd: ['test-webserver'] },
  nginx: { Cmd: ['/webserver'] },
  nonewprivs: { Cmd: ['/nonewprivs'] },
  pause: { Entrypoint: ['/pause'], User: '65535:65535' },
};
/** BusyBox is in `/bin`, which comes last so that `nslookup` is BIND's. */
const PATH = 'PATH=/usr/bin:/sbin:/bin';

/** Gives each image the tags that the suite asks for. @param manifest the text of the suite's `manifest.go` */
function taggedImages(manifest: string): Record<string, object> {
  const entries = Object.entries(IMAGES).flatMap(([name, config]) => {
    const pattern = new RegExp(`list\\.(?:PromoterE2e|Gc)Registry, "${name}", "(.+?)"`, 'g');
    const names = Array.from(manifest.matchAll(pattern), ([, tag]) => `${E2E_REGISTRY}/${name}:${tag}`);
    if (names.length === 0)
      throw new Error(`Cannot tag the image "${name}": expected it in the suite's manifest.go`);
    // The label gives each image its own id. Otherwise a pod's status could name another image than its spec.
    return names.map((image) => [image, { ...config, Env: [PATH], Labels: { image } }] as const);
  });
  return Object.fromEntries(entries);
}

/** @param built the folder of `kubernetes-e2e` */
async function makeRoot(root: string, built: string, context: BuildContext): Promise<void> {
  await unpackDebianPackages(PACKAGES, root, context);
  rmSync(join(root, 'usr/share'), { recursive: true });
  for (const file of COPIED) cpSync(join(built, file), join(root, file));
  // A test checks that this program does not become root despite its setuid bit.
  chmodSync(join(root, 'nonewprivs'), 0o4755);
  for (const [path, text] of Object.entries(FILES)) {
    mkdirSync(join(root, dirname(path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
  for (const [path, target] of Object.entries(LINKS)) symlinkSync(target, join(root, path));
  const applets = await context.run(join(root, 'bin/busybox'), ['--list']);
  for (const applet of applets.trim().split('\n')) {
    const path = join(root, 'bin', applet);
    if (!lstatSync(path, { throwIfNoEntry: false })) symlinkSync('busybox', path);
  }
}

const images: ToolPackage = {
  name: 'kubernetes-e2e-images',
  version: E2E_VERSION,
  from: 'Debian',
  seconds: 20,
  cacheKey: async () => [
    DEBIAN_SUITE,
    JSON.stringify([E2E_REGISTRY, PACKAGES, COPIED, LINKS, FILES, IMAGES, PATH]),
  ],
  make: async (folder, context) => {
    const built = dirname(await context.obtainDependency(kubernetesE2e.name));
    const root = join(folder, 'root');
    await makeRoot(root, built, context);
    const tagged = taggedImages(readFileSync(join(built, 'manifest.go'), 'utf8'));
    await writeContainerImagesTar(folder, root, tagged, context);
  },
};

export const kubernetesE2eImages: Tool = {
  name: images.name,
  version: images.version,
  source: { kind: 'packages', packages: [images], file: 'images.tar' },
};
