/** Runs the bake, boot test and join programs with the local python3, on a folder that stands in for a machine's root. */
import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { packRecipe, type PackedRecipe } from '../../planning/recipes/pack.ts';
import { uploadRecipe } from '../../planning/recipes/upload.ts';
import { bakeLogKey, bakeResultKey, bootTestResultKey } from '../../domain/image/archive.ts';
import { bakeResultSchema, bootTestResultSchema } from '../../domain/image/bake.ts';
import { bakeUserData } from '../../machine/bake-user-data.ts';
import { bootTestUserData } from '../../machine/boot-test-user-data.ts';
import { RECIPE_ARCHIVE_NAME, renderJoinScript } from '../../machine/join-script.ts';
import { writeAptArchive } from './apt-archive.ts';
import { MIRROR, openProxiedSite, type ProxiedSite } from './forward-proxy.ts';
import { BUCKET, openMetadata, openTestStore, REGION, type StandIn, type TestStore } from './stand-ins.ts';
import { AS_ROOT } from '../as-root.ts';

const INSTANCE = 'i-0123456789abcdef0';
const BUILDER_MACHINE_ID = '0123456789abcdef0123456789abcdef';
const home = mkdtempSync(join(tmpdir(), 'zonewright-bake-'));
let store: TestStore;
let metadata: StandIn;

/** Fakes for commands that would change the local system. They log their arguments. */
const FAKES: Readonly<Record<string, string>> = {
  systemctl: 'echo "$0 $*" >> "$CALLS"; [ "$2" != broken.service ] || { echo failed; exit 3; }',
  journalctl: 'printf "exec: no such file\\nMain process exited\\n"',
  // The first update finds the package lists locked, as on a machine that has just booted.
  // With a configuration for the test's own root, the real apt runs instead.
  'apt-get':
    '[ ! -e "$CALLS.apt" ] || APT_CONFIG="$CALLS.apt" exec /usr/bin/apt-get "$@"; ' +
    '[ "$1" != install ] || [ ! -e "$CALLS.package" ] || . "$CALLS.package"; ' +
    'echo "$0 $*${http_proxy:+ by $http_proxy}" >> "$CALLS"; [ "$1" = update ] && mkdir "$CALLS.lists" 2>/dev/null || exit 0; echo "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 1 (apt-get)"; exit 100',
  'cloud-init': 'rm -rf "$ZONEWRIGHT_BAKE_ROOT"/var/lib/cloud/instance*; echo "$0 $*" >> "$CALLS"',
  'dpkg-query': 'for name; do :; done; [ "$name" = curl ] && printf "install ok installed"',
};

before(async () => {
  store = await openTestStore();
  metadata = await openMetadata();
  mkdirSync(join(home, 'bin'));
  for (const [name, text] of Object.entries(FAKES)) {
    writeFileSync(join(home, 'bin', name), `#!/bin/sh\n${text.replace('$0', name)}\n`, { mode: 0o755 });
  }
});
after(async () => {
  await store?.[Symbol.asyncDispose]();
  await metadata?.[Symbol.asyncDispose]();
  rmSync(home, { recursive: true });
});

let count = 0;

/** A builder's root file system, with files that must not end up in an image. */
function makeRoot(): string {
  const root = join(home, `root${(count += 1)}`);
  const put = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  put('etc/machine-id', `${BUILDER_MACHINE_ID}\n`);
  put('etc/ssh/ssh_host_rsa_key', 'secret');
  put('etc/ssh/sshd_config', 'kept');
  put('root/.bash_history', 'history');
  put(`var/lib/cloud/instances/${INSTANCE}/user-data.txt`, 'user data');
  put('var/lib/apt/lists/deb_main_Packages', 'list');
  put('var/log/journal/x/system.journal', 'log');
  for (const folder of ['var/tmp', 'etc/systemd/system']) mkdirSync(join(root, folder), { recursive: true });
  return root;
}

async function pack(install: string, more = ''): Promise<PackedRecipe> {
  const folder = join(home, `recipe${(count += 1)}`);
  mkdirSync(join(folder, 'units'), { recursive: true });
  const recipe = `name: web\ninstanceType: t3.small\npackages: [curl, jq]\nfiles: [{to: /opt/web/run, path: run, mode: "0755"}]\n`;
  writeFileSync(
    join(folder, 'recipe.yaml'),
    `${recipe}units: [{path: units/web.service, enable: true}]\ninstall: install.sh\n${more}`,
  );
  writeFileSync(join(folder, 'run'), '#!/bin/sh\necho web 1.0\n');
  writeFileSync(join(folder, 'units/web.service'), '[Service]\nExecStart=/opt/web/run\n');
  writeFileSync(join(folder, 'install.sh'), `#!/bin/sh\nset -e\n${install}\n`);
  return upload(folder);
}

async function upload(folder: string): Promise<PackedRecipe> {
  const packed = await packRecipe(folder, { cache: join(home, 'cache'), resolveTool: async () => '' });
  await uploadRecipe(store.client, BUCKET, packed);
  return packed;
}

/** Runs the program in the user data, as its systemd unit would. */
async function runUserData(
  userData: string,
  root: string,
  PATH = `${join(home, 'bin')}:${process.env['PATH']}`,
): Promise<readonly string[]> {
  const { write_files: files } = parse(userData) as { write_files: { path: string; content: string }[] };
  const [program = '', parameters = ''] = ['.py', '.json'].map((ending) => {
    const path = join(root, `program${ending}`);
    writeFileSync(path, files.find((file) => file.path.endsWith(ending))?.content ?? '');
    return path;
  });
  const calls = join(root, 'calls');
  // A host's root may have any umask.
  const child = spawn('sh', ['-c', 'umask 077; exec python3 "$@"', 'sh', program, parameters], {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: {
      PATH,
      CALLS: calls,
      ZONEWRIGHT_BAKE_ROOT: root,
      ZONEWRIGHT_POWER_OFF: 'systemctl poweroff',
      AWS_ENDPOINT_URL: store.endpoint,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata.url,
    },
  });
  const [code] = await once(child, 'exit');
  assert.equal(code, 0);
  return readFileSync(calls, 'utf8').trim().split('\n');
}

const bake = (bakeId: string, { digest, archiveSha256 }: PackedRecipe): string =>
  bakeUserData({ bakeId, region: REGION, bucket: BUCKET, digest, archiveSha256 });
const bakeResult = async (id: string) =>
  bakeResultSchema.parse(JSON.parse(await store.get(bakeResultKey(id, INSTANCE))));

test('a source without apt fails before anything is installed', async () => {
  const root = makeRoot();
  const python = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' });
  const bin = mkdtempSync(join(home, 'without-apt-'));
  const programs = { sh: '/bin/sh', python3: python.stdout.trim(), systemctl: join(home, 'bin/systemctl') };
  for (const [name, path] of Object.entries(programs)) symlinkSync(path, join(bin, name));
  assert.deepEqual(await runUserData(bake('no-apt', await pack('true')), root, bin), ['systemctl poweroff']);
  assert.match((await bakeResult('no-apt')).error, /the source image has no apt-get: expected Debian/);
  assert.equal(existsSync(join(root, 'opt/web/run')), false);
});

test("a recipe's script has the variables of a login", async () => {
  await runUserData(bake('login', await pack('echo "as $USER $LOGNAME in $HOME"')), makeRoot());
  const { username, homedir } = userInfo();
  assert.ok(
    (await store.get(bakeLogKey('login', INSTANCE))).includes(`as ${username} ${username} in ${homedir}\n`),
  );
});

test('a bake installs the recipe, cleans the machine and powers it off', async () => {
  const root = makeRoot();
  const packed = await pack('echo installed > "$ZONEWRIGHT_BAKE_ROOT/opt/web/installed"; echo working');
  const calls = await runUserData(bake('bake-1', packed), root);

  assert.partialDeepStrictEqual(JSON.parse(await store.get(bakeResultKey('bake-1', INSTANCE))), {
    format: 1,
  });
  assert.deepEqual(await bakeResult('bake-1'), { ok: true, seconds: (await bakeResult('bake-1')).seconds });
  assert.match(
    await store.get(bakeLogKey('bake-1', INSTANCE)),
    /fetching recipe[\s\S]*\nworking\n[\s\S]*result: /,
  );
  assert.equal(readFileSync(join(root, 'opt/web/installed'), 'utf8'), 'installed\n');
  assert.equal(statSync(join(root, 'opt/web/run')).mode & 0o777, 0o755);
  assert.ok(existsSync(join(root, 'etc/systemd/system/web.service')));
  assert.equal(calls.filter((call) => call === 'apt-get update -q').length, 2, 'a locked apt is retried');
  assert.ok(
    calls.includes('apt-get install -y -q --no-install-recommends -oDpkg::Options::=--force-confold jq'),
  );
  assert.ok(calls.includes('systemctl enable web.service'));
  assert.equal(calls.at(-1), 'systemctl poweroff');

  assert.equal(readFileSync(join(root, 'etc/machine-id'), 'utf8'), '');
  assert.deepEqual(readdirSync(join(root, 'etc/ssh')), ['sshd_config']);
  for (const gone of [
    'root/.bash_history',
    'var/lib/cloud/instances',
    'var/lib/apt/lists/deb_main_Packages',
    'var/log/journal/x',
    'var/lib/zonewright-install',
  ]) {
    assert.ok(!existsSync(join(root, gone)), gone);
  }
  const manifest = JSON.parse(readFileSync(join(root, 'etc/zonewright/image.json'), 'utf8'));
  assert.equal(manifest.digest, packed.digest);
  assert.deepEqual(Object.keys(manifest.files), ['/opt/web/run']);
  assert.ok(!JSON.stringify(manifest).includes(BUILDER_MACHINE_ID));
  assert.deepEqual(metadata.withoutToken, []);
});

test('a failed bake reports the cause, uploads its log and powers off', async () => {
  const root = makeRoot();
  const calls = await runUserData(
    bake('bake-2', await pack('seq 9; echo about to fail; echo \'E: no package "x"\'; exit 7')),
    root,
  );
  const { ok, ended, lastLines } = await bakeResult('bake-2');
  assert.equal(ok, false);
  assert.match(ended?.command ?? '', /install\.sh$/);
  assert.equal(ended?.code, 7);
  assert.equal(ended.said.at(-1), 'E: no package "x"');
  assert.ok(lastLines?.some((line) => line.includes('about to fail')));
  assert.equal(calls.at(-1), 'systemctl poweroff');
});

test("a builder installs through the recipe's proxy, and leaves no proxy settings in the image", async () => {
  const root = makeRoot();
  const url = 'http://proxy.invalid:3128';
  const packed = await pack(
    'echo "by $https_proxy $HTTPS_PROXY but for $no_proxy"',
    `proxy: { url: "${url}", except: [mirror.example.com] }`,
  );
  const calls = await runUserData(bake('bake-proxy', packed), root);
  assert.equal(
    (await bakeResult('bake-proxy')).ok,
    true,
    'the store and the metadata service bypass the proxy',
  );
  assert.ok(calls.some((call) => call.startsWith('apt-get install ') && call.endsWith(` jq by ${url}`)));
  const log = await store.get(bakeLogKey('bake-proxy', INSTANCE));
  assert.ok(
    log.includes(`by ${url} ${url} but for localhost,127.0.0.1,169.254.169.254,mirror.example.com`),
    log,
  );
  const found = spawnSync('grep', ['-rl', '--exclude=calls', url, root], {
    encoding: 'utf8',
  });
  assert.deepEqual([found.status, found.stdout], [1, '']);
  await assert.rejects(pack('true', 'proxy: { url: "http://me:word@proxy" }'), /without user and password/);
});

/** A recipe with these `files`, whose folder has these files; a name that ends with a slash is an empty folder. */
function packFiles(
  files: string,
  contents: Readonly<Record<string, string | Buffer>>,
): Promise<PackedRecipe> {
  const folder = mkdtempSync(join(home, 'recipe-'));
  writeFileSync(join(folder, 'recipe.yaml'), `name: web\ninstanceType: t3.small\nfiles: ${files}\n`);
  for (const [name, content] of Object.entries(contents)) {
    mkdirSync(join(folder, name.endsWith('/') ? name : dirname(name)), { recursive: true });
    if (!name.endsWith('/')) writeFileSync(join(folder, name), content);
  }
  return upload(folder);
}

const modeOf = (...path: string[]): string => (statSync(join(...path)).mode & 0o7777).toString(8);

test('files are installed byte for byte, regardless of their names', async () => {
  const names = [
    'n'.repeat(249),
    'n'.repeat(255),
    '日'.repeat(85),
    `${'d'.repeat(255)}/${'e'.repeat(255)}/f`,
    'with space',
    ' edges ',
    'line\nbreak',
    'back\\slash',
    '-rf',
    '*',
    '$(x)',
    'a=b',
    '%s',
    '..x',
    'e\u0301',
    'a',
    'a.zonewright',
    '.hidden',
    '._not-apple',
  ];
  const contentOf = (name: string): Buffer =>
    Buffer.concat([Buffer.from([0, 0xff, 13, 10]), Buffer.from(name)]);
  const contents = Object.fromEntries(names.map((name) => [`app/${name}`, contentOf(name)]));
  const root = makeRoot();
  await runUserData(bake('bake-names', await packFiles('[{to: /opt/app, path: app}]', contents)), root);
  assert.equal((await bakeResult('bake-names')).error, undefined);
  for (const name of names)
    assert.deepEqual(readFileSync(join(root, 'opt/app', name)), contentOf(name), name);
  assert.equal(readdirSync(join(root, 'opt/app')).length, names.length);
});

test('empty folders are created, and modes are as written', AS_ROOT, async () => {
  const files = `[{to: /var/lib/myapp, path: data, mode: "0640"}, {to: /opt/app, path: app}, {to: /var/tmp, path: data},
    {to: /etc/closed, path: app/run, mode: "0000"}]`;
  const empty = ['tmp', 'a/b', 'é', 'l'.repeat(100), 'l'.repeat(255)];
  const contents = {
    'data/': '',
    'app/run': '',
    ...Object.fromEntries(empty.map((name) => [`app/${name}/`, ''])),
  };
  const root = makeRoot();
  chmodSync(join(root, 'var/tmp'), 0o1777);
  await runUserData(bake('bake-folders', await packFiles(files, contents)), root);
  assert.equal((await bakeResult('bake-folders')).error, undefined);
  for (const name of empty) assert.deepEqual(readdirSync(join(root, 'opt/app', name)), [], name);
  assert.deepEqual(
    ['opt/app', 'opt/app/tmp', 'var/lib/myapp', 'var/tmp', 'etc/closed'].map((path) => modeOf(root, path)),
    ['755', '755', '750', '1777', '0'],
  );
});

test("the recipe's files and units replace files from packages, and symlinks", async () => {
  const root = makeRoot();
  writeFileSync(
    join(root, 'calls.package'),
    `echo package >${root}/opt/web/new; mv ${root}/opt/web/new ${root}/opt/web/run`,
  );
  symlinkSync('../../ssh/sshd_config', join(root, 'etc/systemd/system/web.service'));
  await runUserData(bake('bake-replace', await pack('true')), root);
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  assert.equal(read('opt/web/run'), '#!/bin/sh\necho web 1.0\n');
  assert.match(read('etc/systemd/system/web.service'), /ExecStart/);
  assert.equal(read('etc/ssh/sshd_config'), 'kept');
});

test('a file does not replace a folder of the machine, or a link to one', async () => {
  const root = makeRoot();
  symlinkSync('etc', join(root, 'bin'));
  await runUserData(bake('bake-folder', await packFiles('[{to: /bin, path: tool}]', { tool: '' })), root);
  assert.match((await bakeResult('bake-folder')).error ?? '', /\/bin": the machine has a folder there/);
});

/** More test commands than would fit in user data. */
const MANY = Array.from({ length: 140 }, (_, at) => `{run: "true ${at} ${'x'.repeat(120)}"}`).join(', ');
const TESTS = `test:\n  units: [web.service]\n  commands: [{run: "sh $ZONEWRIGHT_BAKE_ROOT/opt/web/run", expect: web 1.0}, ${MANY}]\n`;

/** Simulates the first boot of an image: a new machine-id, and cloud-init state for this instance. */
function bootFrom(root: string): void {
  writeFileSync(join(root, 'etc/machine-id'), `${'f'.repeat(32)}\n`);
  mkdirSync(join(root, 'var/lib/cloud/instances', INSTANCE), { recursive: true });
}

async function bootTest(id: string, packed: PackedRecipe, root: string) {
  const userData = bootTestUserData({
    bakeId: id,
    region: REGION,
    bucket: BUCKET,
    digest: packed.digest,
  });
  const calls = await runUserData(userData, root);
  assert.equal(calls.at(-1), 'systemctl poweroff');
  return bootTestResultSchema.parse(JSON.parse(await store.get(bootTestResultKey(id, INSTANCE))));
}

test('a boot test passes on an intact image, and reports each defect of a modified one', async () => {
  const root = makeRoot();
  const packed = await pack('true', TESTS);
  await runUserData(bake('bake-3', packed), root);
  bootFrom(root);
  const good = await bootTest('bake-3', packed, root);
  assert.deepEqual([good.ok, good.error], [true, undefined]);
  assert.ok(good.checks?.some(({ check }) => check === 'unit web.service'));

  writeFileSync(join(root, 'opt/web/run'), '#!/bin/sh\necho web 2.0\n');
  writeFileSync(join(root, 'etc/machine-id'), `${BUILDER_MACHINE_ID}\n`);
  mkdirSync(join(root, 'var/lib/cloud/instances/i-builder'));
  writeFileSync(join(root, 'etc/ssh/ssh_host_rsa_key'), 'of the image');
  utimesSync(join(root, 'etc/ssh/ssh_host_rsa_key'), 1, 1);
  const image = join(root, 'etc/zonewright/image.json');
  writeFileSync(image, readFileSync(image, 'utf8').replace('"web.service"', '"broken.service"'));
  const bad = await bootTest('bake-3', { ...packed, digest: 'another' }, root);
  assert.equal(bad.ok, false);
  const failed = bad.checks?.filter(({ ok }) => !ok).map(({ check }) => check);
  assert.deepEqual(failed, [
    'image',
    'files',
    'machine-id',
    'cloud-init',
    'host keys',
    'unit broken.service',
    'command sh $ZONEWRIGHT_BAKE_ROOT/opt/web/run',
  ]);
  assert.match(bad.error ?? '', /machine-id is the builder's/);
  assert.match(bad.error ?? '', /unit broken\.service: failed: exec: no such file \/ Main process exited/);
});

/** A root in which dpkg has installed version 1 of a package, and whose apt archive has version 2. */
function makeRootWithOutdatedPackage(archive = 'archive'): string {
  const root = makeRoot();
  for (const folder of ['etc/apt', 'var/lib/dpkg', 'var/cache/apt/archives/partial', 'var/log/apt'])
    mkdirSync(join(root, folder), { recursive: true });
  const dpkg = [`--root=${root}`, `--log=${root}/var/log/dpkg.log`, '--force-not-root', '--force-bad-path'];
  const old = writeAptArchive(join(root, 'old'), 'library', '1');
  assert.equal(spawnSync('dpkg', [...dpkg, '--install', old]).status, 0);
  writeAptArchive(join(root, 'archive'), 'library', '2');
  writeFileSync(join(root, 'etc/apt/sources.list'), `deb [trusted=yes] file:${root}/${archive} ./\n`);
  const options = dpkg.map((option) => `"${option}";`).join(' ');
  const settings = `Dir "${root}/";\nDir::State::status "${root}/var/lib/dpkg/status";\nDPkg::Options { ${options} };\n`;
  writeFileSync(join(root, 'calls.apt'), settings);
  return root;
}

test(
  'a bake upgrades a package only on request',
  { skip: !existsSync('/usr/bin/apt-get') && 'needs apt' },
  async () => {
    const folder = join(home, 'plain');
    mkdirSync(folder);
    writeFileSync(join(folder, 'recipe.yaml'), 'name: plain\ninstanceType: t3.small\n');
    const { digest, archiveSha256 } = await upload(folder);
    const bakeOn = async (root: string, bakeId: string, more: { upgrade?: true }) => {
      await runUserData(
        bakeUserData({ bakeId, region: REGION, bucket: BUCKET, digest, archiveSha256, ...more }),
        root,
      );
      return [(await bakeResult(bakeId)).error, readFileSync(join(root, 'opt/library/version'), 'utf8')];
    };
    const late = makeRootWithOutdatedPackage();
    writeFileSync(join(late, 'etc/apt/sources.list'), `deb file:${late}/archive bookworm-backports main\n`, {
      flag: 'a',
    });
    assert.deepEqual(await bakeOn(late, 'no-backports', { upgrade: true }), [undefined, '2']);
    assert.deepEqual(await bakeOn(makeRootWithOutdatedPackage(), 'plain', {}), [undefined, '1']);
    assert.deepEqual(await bakeOn(makeRootWithOutdatedPackage(), 'patched', { upgrade: true }), [
      undefined,
      '2',
    ]);
    const [error] = await bakeOn(makeRootWithOutdatedPackage('missing'), 'unreachable', { upgrade: true });
    assert.match(error ?? '', /"apt-get update .*" ended with 100/);
  },
);

const WITH_DOWNLOADERS = {
  skip:
    ['apt-get', 'curl', 'openssl'].some((name) => !existsSync(`/usr/bin/${name}`)) &&
    'needs apt, curl and openssl',
};

/** Serves the root's apt archive and one more file, and returns a recipe that installs from there. */
async function packDownloads(
  root: string,
  { urls, certificatePath }: ProxiedSite,
  more = '',
): Promise<PackedRecipe> {
  writeFileSync(join(root, 'etc/apt/sources.list'), `deb [trusted=yes] ${urls.http}/ ./\n`);
  writeFileSync(join(root, 'archive/tool'), 'a tool\n');
  const folder = mkdtempSync(join(home, 'downloads-'));
  const downloads = Object.values(urls).map(
    (url) => `curl -fsS --cacert ${certificatePath} ${url}/tool >> ${root}/tools`,
  );
  writeFileSync(join(folder, 'install.sh'), ['#!/bin/sh', 'set -e', ...downloads, ''].join('\n'));
  const recipe = `name: web\ninstanceType: t3.small\npackages: [library]\ninstall: install.sh\n${more}`;
  writeFileSync(join(folder, 'recipe.yaml'), recipe);
  return upload(folder);
}

function assertDownloadedByProxy(root: string, { downloads }: ProxiedSite): void {
  assert.deepEqual(downloads, [
    'http Packages by proxy',
    'http library.deb by proxy',
    'http tool by proxy',
    'https tool by proxy',
    'mirror tool directly',
  ]);
  assert.equal(readFileSync(join(root, 'opt/library/version'), 'utf8'), '2');
  assert.equal(readFileSync(join(root, 'tools'), 'utf8'), 'a tool\n'.repeat(3));
}

test("a bake downloads packages and files through the recipe's proxy", WITH_DOWNLOADERS, async () => {
  const root = makeRootWithOutdatedPackage();
  using site = await openProxiedSite(join(root, 'archive'));
  const packed = await packDownloads(root, site, `proxy: { url: "${site.proxyUrl}", except: [${MIRROR}] }`);
  await runUserData(bake('downloads', packed), root);
  assert.equal((await bakeResult('downloads')).error, undefined);
  assertDownloadedByProxy(root, site);
});

/** Runs a join without the steps that need a real host or a border. None of those downloads anything. */
const JOIN_WITHOUT_ZONE = `
import script
script.validate = script.claim = script.joined = lambda _: None
script.join(script.Session(None, None, None))`;

test(
  "a host's join script downloads packages and files through the zone's proxy",
  WITH_DOWNLOADERS,
  async () => {
    const root = makeRootWithOutdatedPackage();
    using site = await openProxiedSite(join(root, 'archive'));
    const { archivePath, archiveSha256 } = await packDownloads(root, site);
    const cluster = { podCidr: '10.64.0.0/16', serviceCidr: '10.96.0.0/24' };
    const script = renderJoinScript({
      config: {
        role: 'worker',
        slot: 1,
        zone: 'zone03',
        domain: 'zone03.prod.example.com',
        cluster,
        host: {},
      },
      hosts: { cidr: '192.168.10.0/24', packages: [], proxy: { url: site.proxyUrl, except: [MIRROR] } },
      authority: '',
      token: '',
      expiresAt: new Date().toISOString(),
      archiveSha256,
      architecture: 'x86_64',
    });
    writeFileSync(join(root, 'script.py'), script);
    writeFileSync(join(root, 'etc/resolv.conf'), '');
    copyFileSync(archivePath, join(root, RECIPE_ARCHIVE_NAME));
    const PATH = `${join(home, 'bin')}:${process.env['PATH']}`;
    const env = { PATH, CALLS: join(root, 'calls'), ZONEWRIGHT_BAKE_ROOT: root };
    await promisify(execFile)('python3', ['-c', JOIN_WITHOUT_ZONE], { cwd: root, env });
    assertDownloadedByProxy(root, site);
  },
);
