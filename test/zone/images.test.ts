/** Nodes of the shared zone pull from a registry that requires credentials, which they get through their IAM role. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { machineNamespaceName, namespacePath } from '../../sandbox/network/names.ts';
import { inside, kubectl, type Machine } from '../system/machines.ts';
import { good, run, sandbox, until } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const PORT = 5000;
const folder = mkdtempSync(join(tmpdir(), 'zonewright-registry-'));
const put = (name: string, text: string): string => {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
};

/** Unpacks Debian's registry package. Installing it would start a registry on all of the host's interfaces. */
function registryProgram(): string {
  chmodSync(folder, 0o777);
  const download = () =>
    execFileSync('apt-get', ['download', 'docker-registry'], { cwd: folder, stdio: 'pipe' });
  try {
    download();
  } catch {
    execFileSync('apt-get', ['update'], { stdio: 'pipe' });
    download();
  }
  execFileSync('sh', ['-c', 'dpkg-deb -x docker-registry_*.deb .'], { cwd: folder });
  return join(folder, 'usr/bin/docker-registry');
}

suite('a registry that requires credentials', { timeout: 600_000 }, () => {
  let registry: ChildProcess;
  let border: Machine;
  let host: string;
  const serviceOf = (image: string): string =>
    put(
      'services.yml',
      `app: { num_instances: 1, containers: [{ name: app, image: '${image}', port: 8080, args: [httpd, -f, -p, '8080'] }] }\n`,
    );

  before(async () => {
    const machines = await sharedZone();
    border = machines.get('border-0')!;
    const [home, ...others] = ['worker-0', 'worker-1'].map((name) => machines.get(name)!);
    assert.ok(home);
    const { accountId, region, addresses } = sandbox();
    host = `${accountId}.dkr.ecr.${region}.amazonaws.com`;
    // Get the password that the kubelet will use, so that the registry can be configured to accept it.
    const request = JSON.stringify({
      apiVersion: 'credentialprovider.kubelet.k8s.io/v1',
      image: `${host}/a:1`,
    });
    const command = `. /etc/environment; export AWS_ENDPOINT_URL; echo '${request}' | /usr/local/lib/zonewright/credential-providers/ecr`;
    // The test runner disables instance metadata, but the provider needs the sandbox's metadata service for its IAM role.
    const response = await inside(home, 'env', '-u', 'AWS_EC2_METADATA_DISABLED', 'sh', '-c', command);
    const { password } = JSON.parse(response).auth[host] as { password: string };
    const salt = '$2y$05$zonewrightzonewrightze';
    const hash = execFileSync('perl', ['-e', 'print crypt($ARGV[0], $ARGV[1])', password, salt], {
      encoding: 'utf8',
    });
    assert.match(hash, /^\$2y\$/);
    const config = {
      version: 0.1,
      storage: { filesystem: { rootdirectory: join(folder, 'images') } },
      http: { addr: `${home.privateIp}:${PORT}` },
      auth: { htpasswd: { realm: 'images of the test', path: put('htpasswd', `AWS:${hash}\n`) } },
    };
    const namespace = namespacePath(machineNamespaceName(addresses.index, home.interfaceId));
    const program = registryProgram();
    registry = spawn(
      'nsenter',
      [`--net=${namespace}`, program, 'serve', put('config.yml', JSON.stringify(config))],
      { stdio: 'ignore' },
    );
    const push = ['ctr', '-n', 'k8s.io', 'images', 'push', '--plain-http', '--user', `AWS:${password}`];
    const pushed = `${home.privateIp}:${PORT}/team/app:1`;
    await until('the registry takes an image', 60, async () => {
      await inside(home, ...push, pushed, 'zonewright.dev/busybox:1');
      return true;
    });
    // Redirect pulls from ECR's host name to this registry; the credentials stay those for ECR.
    // Set the server as well as the mirror. Otherwise containerd would try the unreachable ECR for missing images.
    const url = `http://${home.privateIp}:${PORT}`;
    const to = `server = "${url}"\n[host."${url}"]\n  capabilities = ["pull", "resolve"]\n`;
    const certs = `/etc/containerd/certs.d/${host}`;
    for (const worker of [home, ...others])
      await inside(worker, 'sh', '-c', `mkdir -p ${certs}; printf '%s' "$1" > ${certs}/hosts.toml`, '-', to);
  });
  after(async () => {
    try {
      await good('service', 'apply', put('nothing.yml', '{}\n'), '--zone', ZONE, '--prune', '--yes');
    } finally {
      registry?.kill();
      rmSync(folder, { recursive: true, force: true });
    }
  });

  test('serves the image of a service', async () => {
    await good('service', 'apply', serviceOf(`${host}/team/app:1`), '--zone', ZONE, '--yes', '--soak', '1s');
    const pods = await kubectl(border, 'get', 'pods', '-l', 'zonewright.dev/service=app', '-o', 'json');
    const [pod] = JSON.parse(pods).items;
    assert.match(pod.status.containerStatuses[0].imageID, new RegExp(`^${host}/team/app@sha256:`));
  });

  test('has its error for a missing image reported promptly', async (t) => {
    // The tag is unique, because the status from an earlier run of this test may still be shown.
    const missing = `${host}/team/none:${Date.now()}`;
    const apply = ['service', 'apply', serviceOf(missing), '--zone', ZONE, '--yes'];
    const began = Date.now();
    const applied = run(...apply);
    const operation = `services-${ZONE}`;
    const explain = () => run('op', 'explain', operation);
    // Thirty seconds, plus the CLI's start-up time on a busy host.
    const reported = await until('the image is named', 45, async () => {
      const { stdout } = await explain();
      return new RegExp(`image "${missing}" cannot be pulled: .*`).exec(stdout)?.[0];
    });
    t.diagnostic(`after ${Date.now() - began} ms: ${reported}`);
    await until('the operation to ask', 60, async () => /asks: /.test((await explain()).stdout));
    await good('op', 'decide', operation, 'roll-back');
    assert.notEqual((await applied).code, 0);
    assert.match(reported, /: not found/);
  });
});
