/**
 * Builds the Dockerfile's `backup` stage, and has the shared zone run the CronJob that `etcd attach --cron-job` prints. A worker node
 * stands for the control-plane node: the etcd to back up, the bucket and a webhook listen at its address. The base image is a
 * stand-in, and the build takes the tools from the cache.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { copyFileSync, cpSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { obtainAllTools, TOOLS } from '../../toolchain/index.ts';
import { attachCommand, ClusterUser } from '../attached/user.ts';
import { BUCKET, CREDENTIALS } from '../machine/stand-ins.ts';
import { skipWithout } from '../optional-tools.ts';
import { ContainerEngine } from '../system/compose/engine.ts';
import { buildImage, qualified } from '../system/compose/build-image.ts';
import { buildNodeStandIn } from '../system/compose/node-image.ts';
import { adminKubeconfig, inside, kubectl, nsenterCommand } from '../system/machines.ts';
import { until } from '../waiting.ts';
import { pipeFileInto } from './container-images.ts';
import { sharedZone } from './shared-zone.ts';

const IMAGE = 'zonewright-backup:test';
const NAME = 'zonewright-backup-prod';
const ROLE = 'node-role.kubernetes.io/control-plane';
const KEY = randomBytes(32).toString('base64');
/** Prints the path and the body of each request. */
const WEBHOOK = `http.createServer(async (request, response) => {
  console.log(request.url, (await request.toArray()).join(''));
  response.end();
}).listen(9001)`;

const pidOf = (machine) => nsenterCommand(machine)[1][1];

async function importBackupImage(machine) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'zonewright-backup-image-'));
  const [tools, archive] = ['tools', 'image.tar'].map((name) => join(folder.path, name));
  const engine = await ContainerEngine.start(join(folder.path, 'engine'));
  try {
    mkdirSync(tools);
    for (const [name, path] of Object.entries(await obtainAllTools(['temporal', 'etcd', 'etcdutl'])))
      copyFileSync(path, join(tools, name));
    await buildNodeStandIn(engine, qualified(`node:${TOOLS.node.version}-bookworm-slim`));
    await buildImage(engine, 'backup', IMAGE, [`--volume=${tools}:/usr/local/sbin:ro`]);
    await engine.podman('save', `--output=${archive}`, qualified(IMAGE));
  } finally {
    await engine.stop();
  }
  await pipeFileInto(machine, archive, 'ctr', '-n', 'k8s.io', 'images', 'import', '-');
}

suite('the printed CronJob', { skip: await skipWithout('podman') }, () => {
  const stack = new AsyncDisposableStack();
  let border, node, user, attach, etcdctl, steps;
  let received = '';
  const inSystem = (...args) => kubectl(border, '-n', 'kube-system', ...args);
  const write = (name, text) => writeFileSync(join(user.folder, name), text);
  const copyFilesTo = (machine) =>
    cpSync(user.folder, `/proc/${pidOf(machine)}/root${user.folder}`, { recursive: true });

  /** Starts the servers, and returns how to attach their etcd. */
  async function startServers(onNode) {
    const tools = await obtainAllTools(['etcd', 'etcdctl', 'versitygw']);
    const { path: data } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'zonewright-cron-job-')));
    const crt = join(user.folder, 'etcd.crt');
    const key = join(user.folder, 'etcd.key');
    const url = `https://${node.privateIp}:2379`;
    const request = `req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=etcd -addext subjectAltName=IP:${node.privateIp},DNS:localhost`;
    execFileSync('openssl', [...request.split(' '), '-keyout', key, '-out', crt], { stdio: 'pipe' });
    const env = {
      ...process.env,
      ROOT_ACCESS_KEY: CREDENTIALS.accessKeyId,
      ROOT_SECRET_KEY: CREDENTIALS.secretAccessKey,
    };
    const start = (...command) => {
      const child = spawn('nsenter', [onNode, ...command], { env, stdio: ['ignore', 'pipe', 'ignore'] });
      stack.defer(async () => child.kill('SIGKILL') && once(child, 'exit'));
      return child.stdout.resume();
    };
    mkdirSync(join(data, 's3', BUCKET), { recursive: true });
    start(tools.versitygw, '--port', `${node.privateIp}:9000`, 'posix', join(data, 's3'));
    start(process.execPath, '-e', WEBHOOK).on('data', (text) => (received += text));
    const tls = [`--cert-file=${crt}`, `--key-file=${key}`, `--trusted-ca-file=${crt}`];
    start(
      tools.etcd,
      `--data-dir=${data}/etcd`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      ...tls,
    );
    const access = [
      `--endpoints=${url}`,
      `--cacert=${crt}`,
      `--cert=${crt}`,
      `--key=${key}`,
      '--dial-timeout=30s',
      '--command-timeout=30s',
    ];
    etcdctl = (...args) => execFileSync('nsenter', [onNode, tools.etcdctl, ...access, ...args]);
    return attachCommand(
      { etcd: { endpoints: [url], caFile: crt, certFile: crt, keyFile: key } },
      { endpoint: `http://${node.privateIp}:9000` },
    );
  }

  before(async () => {
    const machines = await sharedZone();
    [border, node] = [machines.get('border-0'), machines.get('worker-0')];
    await importBackupImage(node);
    const onNode = `--net=/proc/${pidOf(node)}/ns/net`;
    user = stack.adopt(new ClusterUser(undefined, ['nsenter', onNode]), (one) => one.close());
    attach = [...(await startServers(onNode)), '--key-file=backup.key', '--cron-job'];
    const put = (key, kind, metadata) =>
      etcdctl(
        'put',
        `/registry/${key}`,
        JSON.stringify({ apiVersion: 'v1', kind, metadata: { ...metadata, uid: randomUUID() } }),
      );
    for (const name of ['kube-system', 'shop']) put(`namespaces/${name}`, 'Namespace', { name });
    for (const name of ['one', 'two', 'three'])
      put(`secrets/shop/${name}`, 'Secret', { name, namespace: 'shop' });
    copyFilesTo(node);
    const name = `${node.id}.worker.zone.local`;
    await kubectl(border, 'label', 'node', name, `${ROLE}=`);
    stack.defer(() => kubectl(border, 'label', 'node', name, `${ROLE}-`));
    await kubectl(border, 'taint', 'node', name, `${ROLE}:NoSchedule`);
    stack.defer(() => kubectl(border, 'taint', 'node', name, `${ROLE}-`));
    stack.defer(() =>
      inSystem(
        'delete',
        '--ignore-not-found',
        'cronjob,configmap,secret',
        NAME,
        `${NAME}-key`,
        `${NAME}-notify`,
      ),
    );
  });
  after(() => stack.disposeAsync());

  /** Runs commands in a shell that has kubectl and the user's files. */
  async function type(...commands) {
    copyFilesTo(border);
    await inside(
      border,
      'env',
      `KUBECONFIG=${await adminKubeconfig(border)}`,
      'sh',
      '-ec',
      [`cd ${user.folder}`, ...commands].join('\n'),
    );
  }

  async function endOfJob(prefix) {
    const ended = async () => {
      const { items } = JSON.parse(await inSystem('get', 'pods', '-l', 'job-name', '-o', 'json'));
      const pod = items.find(({ metadata }) => metadata.name.startsWith(prefix));
      assert.match(pod.status.phase, /Succeeded|Failed/, JSON.stringify(pod.status));
      return `${pod.status.phase}\n${await inSystem('logs', pod.metadata.name)}`;
    };
    return until('the Job to end', 240, ended, 2_000);
  }

  test('takes a proven, encrypted backup at its time, and calls the outside monitor', async () => {
    write('backup.key', KEY);
    await user.refused(/without --image/, ...attach);
    await user.refused(/Cannot use --cron-job "\* \* \* \* \*"/, ...attach, '* * * * *', '--image=a');
    const schedule = `${new Date(Date.now() + 80_000).getUTCMinutes()} * * * Monday-Sunday`;
    const { code, stdout: yaml, stderr } = await user.run(...attach, schedule, `--image=${qualified(IMAGE)}`);
    assert.equal(code, 0, stderr);
    assert.ok(!yaml.includes(KEY) && !yaml.includes(CREDENTIALS.secretAccessKey));
    write('cron-job.yaml', yaml);
    write(
      'backup.env',
      [
        `AWS_ACCESS_KEY_ID=${CREDENTIALS.accessKeyId}`,
        `AWS_SECRET_ACCESS_KEY=${CREDENTIALS.secretAccessKey}`,
        `ZONEWRIGHT_BACKUP_PING_URL=http://${node.privateIp}:9001/ping`,
        `HOOK_SECRET=whsec_${randomBytes(32).toString('base64')}`,
      ].join('\n'),
    );
    steps = stderr.match(/kubectl .*/g);
    await type(
      ...steps.slice(0, -1),
      'kubectl apply --validate=strict --warnings-as-errors -f cron-job.yaml',
    );
    assert.match(await endOfJob(NAME), /^Succeeded[^]*: proven/);
    assert.equal(received.trim(), '/ping');
    const [{ state, snapshot }] = await user.backups();
    assert.deepEqual([state, snapshot.encryption.format], ['proven', 'age']);
    assert.match(await user.good('etcd', 'open', 'latest', '--zone=prod', '--export=shop'), /name: three/);
  });

  test('fails and notifies after a loss, once the Secret with the receivers exists', async () => {
    write(
      'receivers.yaml',
      JSON.stringify({
        receivers: {
          hook: { webhook: { url: `http://${node.privateIp}:9001/hook`, secret: 'HOOK_SECRET' } },
        },
      }),
    );
    await type(steps.at(-1));
    etcdctl('del', '--prefix', '/registry/secrets/');
    received = '';
    await inSystem('create', 'job', 'after-loss', `--from=cronjob/${NAME}`);
    assert.match(await endOfJob('after-loss'), /^Failed[^]*lost much of its content/);
    assert.match(received, /^\/hook .*lost much of its content.*\n$/);
  });
});
