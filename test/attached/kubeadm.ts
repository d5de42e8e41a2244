/**
 * A control plane whose certificates, kubeconfigs and flags come from the real kubeadm. Its programs run as plain processes
 * on loopback, without root. Only addresses, ports and folders differ from kubeadm's static pods.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { parse } from 'yaml';
import { obtainToolByName, SANDBOX_KUBERNETES, TOOLS } from '../../toolchain/index.ts';
import { freeAddresses } from '../free-addresses.ts';

export interface KubeadmOptions {
  /** Default: 3.5. */
  readonly etcd?: 'etcd-3.5' | 'etcd-3.6' | 'etcd';
  /** Runs after kubeadm has written its files, and before any program starts. */
  readonly prepare?: (folder: string) => Promise<void>;
  /** The text of an EncryptionConfiguration. By default kubeadm stores Secrets unencrypted. */
  readonly encryptionConfiguration?: string;
}

export interface KubeadmCluster {
  /** Laid out like `/etc/kubernetes`: `pki/`, `manifests/` and `admin.conf`. */
  readonly folder: string;
  readonly etcd: { endpoints: string[]; caFile: string; certFile: string; keyFile: string };
  readonly kubeconfig: string;
  readonly encryptionConfigFile: string | undefined;
  /** Runs kubectl with `admin.conf` and returns its output. */
  readonly kubectl: (...args: string[]) => Promise<string>;
  /** Starts the control plane again with the same certificates and an empty data folder. */
  readonly loseEtcdDisk: () => Promise<void>;
  /** Ends the programs and deletes the folder. */
  readonly stop: () => Promise<void>;
}

const run = promisify(execFile);
/** kubeadm refuses to advertise loopback. It gets this documentation address, which is replaced before anything starts. */
const PLACEHOLDER = '192.0.2.1';
const ENCRYPTION_FILE = 'encryption.yaml';
const extraArgs = (flags: object) => Object.entries(flags).map(([name, value]) => ({ name, value }));

function configuration(folder: string, encrypted: boolean, etcdVersion: string) {
  const init = {
    kind: 'InitConfiguration',
    localAPIEndpoint: { advertiseAddress: PLACEHOLDER },
    // Without a socket, kubeadm probes the host's container runtimes.
    nodeRegistration: { name: 'control-plane', criSocket: `unix://${folder}/unused.sock` },
  };
  const cluster = {
    kind: 'ClusterConfiguration',
    kubernetesVersion: `v${SANDBOX_KUBERNETES}`,
    certificatesDir: join(folder, 'pki'),
    etcd: { local: { dataDir: join(folder, 'etcd'), imageTag: `${etcdVersion}-0` } },
    apiServer: {
      certSANs: ['127.0.0.1'],
      extraArgs: extraArgs({
        'bind-address': '127.0.0.1',
        // An Endpoints object cannot hold a loopback address.
        'endpoint-reconciler-type': 'none',
        ...(encrypted && { 'encryption-provider-config': join(folder, ENCRYPTION_FILE) }),
      }),
    },
    controllerManager: {
      extraArgs: extraArgs({ 'secure-port': '0', 'flex-volume-plugin-dir': join(folder, 'plugins') }),
    },
  };
  return [init, cluster].map((one) => JSON.stringify({ apiVersion: 'kubeadm.k8s.io/v1beta4', ...one }));
}

/** Runs the phases of `kubeadm init` that only write files. Returns etcd's endpoint. */
async function writeFiles(folder: string, encrypted: boolean, etcdVersion: string) {
  const config = join(folder, 'kubeadm.yaml');
  const manifests = join(folder, 'manifests');
  writeFileSync(config, `---\n${configuration(folder, encrypted, etcdVersion).join('\n---\n')}\n`);
  mkdirSync(manifests);
  const kubeadm = await obtainToolByName('kubeadm');
  const phase = (...args: string[]) =>
    run(kubeadm, ['init', 'phase', ...args, `--config=${config}`], {
      env: { KUBEADM_INIT_DRYRUN_DIR: manifests },
    });
  await phase('certs', 'all');
  await phase('kubeconfig', 'all', `--kubeconfig-dir=${folder}`);
  // Only a dry run writes manifests outside /etc/kubernetes.
  await phase('etcd', 'local', '--dry-run');
  await phase('control-plane', 'all', '--dry-run');

  const addresses = await freeAddresses<string>(['2379', '2380', '2381', '6443']);
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    if (!/\.conf$|^manifests\/.*\.yaml$/.test(name)) continue;
    const text = readFileSync(join(folder, name), 'utf8')
      .replace(`,https://${PLACEHOLDER}:2379`, '')
      .replaceAll(PLACEHOLDER, '127.0.0.1')
      .replaceAll(/127\.0\.0\.1:(\d+)/g, (all, port: string) => addresses[port] ?? all)
      .replace('--secure-port=6443', `--secure-port=${addresses['6443']?.split(':')[1]}`)
      .replaceAll('/etc/kubernetes', folder);
    writeFileSync(join(folder, name.endsWith('.yaml') ? 'manifests' : '', basename(name)), text);
  }
  return `https://${addresses['2379']}`;
}

/** Starts a program with the flags of its static pod. */
function startPod(folder: string, name: string, program: string) {
  const pod = parse(readFileSync(join(folder, 'manifests', `${name}.yaml`), 'utf8'));
  const log = openSync(join(folder, `${name}.log`), 'a');
  const child = spawn(program, pod.spec.containers[0].command.slice(1), {
    stdio: ['ignore', log, log],
    env: {},
  });
  closeSync(log);
  return child;
}

const isRunning = (child: ChildProcess) => child.exitCode === null && child.signalCode === null;

async function retry(folder: string, children: ChildProcess[], attempt: () => Promise<string>) {
  for (const deadline = Date.now() + 120_000; ; await sleep(500)) {
    try {
      return await attempt();
    } catch (cause) {
      if (children.every(isRunning) && Date.now() < deadline) continue;
      const logs = readdirSync(folder)
        .filter((name) => name.endsWith('.log'))
        .map((name) => `${name}: ${readFileSync(join(folder, name), 'utf8').slice(-1500)}`);
      throw new Error(`The control plane did not start\n${logs.join('\n')}`, { cause });
    }
  }
}

const kubectlWith =
  (folder: string, file: string) =>
  async (...args: string[]) => {
    const flags = [`--kubeconfig=${join(folder, file)}`, `--cache-dir=${join(folder, 'cache')}`];
    return (await run(await obtainToolByName('kubectl'), [...flags, ...args], { maxBuffer: 2 ** 26 })).stdout;
  };

async function startPrograms(folder: string, etcd: string, children: ChildProcess[]) {
  const kubectl = kubectlWith(folder, 'super-admin.conf');
  children.push(startPod(folder, 'etcd', etcd));
  children.push(startPod(folder, 'kube-apiserver', await obtainToolByName('kube-apiserver')));
  await retry(folder, children, () => kubectl('get', '--raw=/readyz'));
  children.push(
    startPod(folder, 'kube-controller-manager', await obtainToolByName('kube-controller-manager')),
  );
  // `kubeadm init` creates this binding for admin.conf once the API server is up.
  const admins = 'kubeadm:cluster-admins';
  if (!(await kubectl('get', 'clusterrolebindings')).includes(admins))
    await kubectl('create', 'clusterrolebinding', admins, '--clusterrole=cluster-admin', `--group=${admins}`);
  await retry(folder, children, () => kubectl('get', 'serviceaccount', 'default'));
}

/** Starts etcd, the API server and the controller manager, and waits until the controllers work. */
export async function startKubeadmCluster({
  etcd = 'etcd-3.5',
  encryptionConfiguration,
  prepare,
}: KubeadmOptions = {}): Promise<KubeadmCluster> {
  const folder = mkdtempSync(join(tmpdir(), 'kubeadm-'));
  const children: ChildProcess[] = [];
  const kill = async () => {
    const exits = children.filter(isRunning).map((child) => once(child, 'exit'));
    for (const child of children.splice(0)) child.kill('SIGKILL');
    await Promise.all(exits);
  };
  const stop = async () => {
    await kill();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    const encrypted = encryptionConfiguration !== undefined;
    if (encrypted) writeFileSync(join(folder, ENCRYPTION_FILE), encryptionConfiguration, { mode: 0o600 });
    const endpoint = await writeFiles(folder, encrypted, TOOLS[etcd].version);
    await prepare?.(folder);
    await startPrograms(folder, await obtainToolByName(etcd), children);
    const client = join(folder, 'pki/etcd/healthcheck-client');
    return {
      folder,
      etcd: {
        endpoints: [endpoint],
        caFile: join(folder, 'pki/etcd/ca.crt'),
        certFile: `${client}.crt`,
        keyFile: `${client}.key`,
      },
      kubeconfig: join(folder, 'admin.conf'),
      encryptionConfigFile: encrypted ? join(folder, ENCRYPTION_FILE) : undefined,
      kubectl: kubectlWith(folder, 'admin.conf'),
      async loseEtcdDisk() {
        await kill();
        rmSync(join(folder, 'etcd'), { recursive: true });
        await startPrograms(folder, await obtainToolByName(etcd), children);
      },
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
