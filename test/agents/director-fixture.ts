/**
 * Runs a director without a machine: the join and the commands of the image's units run in the test's network
 * namespace, with the certificates and flags that machines get.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { joinZone } from '../../agents/join/join.ts';
import { JoinReport } from '../../agents/join/report.ts';
import type { Systemd } from '../../agents/host/systemd.ts';
import type { MachineConfigInput } from '../../domain/machine-config.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import {
  machineConfig,
  makeAuthorities,
  makeRoot,
  memoryStore,
  nodeFacts,
  requestsIn,
  signRequests,
} from './machine-fixture.ts';
import { readVariables, unitCommand, unitText } from './unit-files.ts';

const FILES = join(import.meta.dirname, '../../examples/images/zone/files');
const SERVERS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler'] as const;
const ADMIN = '/etc/kubernetes/bootstrap.kubeconfig';
const BOOTSTRAP = 'zonewright-bootstrap.service';
/**
 * Units that are skipped. The bootstrap script has hard-coded paths, so its kubectl command is run instead. Debian's
 * sshd is tested on machines, by `test/zone/people`, and the tests of the two agents start them.
 */
const SKIPPED_UNITS: readonly string[] = [
  BOOTSTRAP,
  'zonewright-etcd-volume.service',
  'zonewright-ssh.service',
  'zonewright-aws-roles.service',
  'zonewright-failover.service',
];

export type Director = Awaited<ReturnType<typeof openDirector>>;

/** @param settings overrides of `cluster` in the director's `machine.json` */
export async function openDirector(
  privateIp: string,
  settings: Partial<MachineConfigInput['cluster']> = {},
  more: object = {},
) {
  const config = machineConfig('director', privateIp);
  const machine = makeRoot({ ...config, ...more, cluster: { ...config.cluster, ...settings } });
  const facts = nodeFacts(privateIp);
  const running = new Map<string, ChildProcess>();
  const tools: Readonly<Record<string, string>> = await obtainAllTools([
    'etcd',
    'etcdctl',
    'etcdutl',
    'kubectl',
    ...SERVERS,
  ]);
  const authorities = await makeAuthorities();
  const at = (path: string): string => machine.files.at(path);
  const store = memoryStore((self, key) => {
    if (!key.startsWith(self.keys.request('').slice(0, -4))) return;
    const signed = signRequests(requestsIn(self), authorities, 'director', facts);
    self.objects.set(self.keys.certificates, JSON.stringify(signed));
  });
  // Kubeconfigs contain absolute paths. Rewrite them to the temporary root.
  const write = machine.files.write.bind(machine.files);
  machine.files.write = (file) => {
    if (!file.path.endsWith('.kubeconfig')) return write(file);
    return write({ ...file, text: file.text.replaceAll('/etc/kubernetes/', at('/etc/kubernetes/')) });
  };
  for (const name of ['etcd', 'etcd-discovery'])
    mkdirSync(join(machine.root, 'var/lib', name), { recursive: true });

  /** Runs kubectl with one of the machine's kubeconfigs. */
  const kubectlAs = (kubeconfig: string, ...args: string[]) => {
    const command = ['--kubeconfig', at(kubeconfig), ...args];
    const { status, stdout, stderr } = spawnSync(tools['kubectl'] ?? '', command, { encoding: 'utf8' });
    return { status, text: stdout + stderr };
  };

  /** Maps machine paths to the temporary root, and programs to the toolchain. */
  const localPath = (word: string): string => {
    const program = /^\/usr\/local\/bin\/(.+)$/.exec(word)?.[1];
    if (program !== undefined) return tools[program] ?? program;
    const script = /^\/usr\/local\/lib\/zonewright\/([\w-]+)$/.exec(word)?.[1];
    if (script !== undefined) return scriptHere(script);
    return word.replace(/^(--[\w-]+=)?(\/(etc|var)\/)/, (_, flag = '', path = '') => `${flag}${at(path)}`);
  };

  /** Copies a script of the image with its paths mapped, and returns the copy's path. */
  function scriptHere(name: string): string {
    const path = join(machine.root, name);
    const text = readFileSync(join(FILES, name), 'utf8')
      .replaceAll(/\/usr\/local\/bin\/(\S+)/g, (_, program: string) => localPath(`/usr/local/bin/${program}`))
      .replaceAll('=/etc/', `=${at('/etc/')}`);
    writeFileSync(path, text, { mode: 0o755 });
    return path;
  }

  let stopping = false;
  /** The drop-in of each unit, as of the last reload. Only `EnvironmentFile` and `BindPaths` have an effect. */
  let dropIns = new Map<string, string>();
  const stopped = new Set<ChildProcess>();

  /** Runs a unit's command and restarts it according to `Restart=`, as systemd does. */
  function startUnit(unit: string): void {
    const files = ['node.env', 'cluster.env'].map((name) =>
      readFileSync(at(`/etc/zonewright/${name}`), 'utf8'),
    );
    const { EnvironmentFile: more, BindPaths: bind = ':' } = readVariables(dropIns.get(unit) ?? '');
    const variables = readVariables(...files, more ? readFileSync(at(more), 'utf8') : '');
    const [source, target] = bind.split(':');
    const [command = '', ...args] = unitCommand(unit, variables).map((word) =>
      localPath(word.replace(target, source)),
    );
    const log = openSync(join(machine.root, `${unit}.log`), 'a');
    const roots = variables['SSL_CERT_FILE'];
    const env = { ...process.env, ...variables, ...(roots && { SSL_CERT_FILE: at(roots) }) };
    const child = spawn(command, args, { env, stdio: ['ignore', log, log] });
    closeSync(log);
    running.set(unit, child);
    child.once('exit', () => {
      const restartPolicy = /^Restart=(.*)$/m.exec(unitText(unit))?.[1];
      if (!stopping && (restartPolicy === 'always' || child.exitCode !== 0))
        setTimeout(() => stopping || stopped.has(child) || startUnit(unit), 1000);
    });
  }

  /** Whether the bootstrap objects have been applied. */
  let bootstrapped = false;
  const systemd: Systemd = {
    async enable() {},
    async start(units) {
      const absent = units.find((unit) => !running.has(unit) && !SKIPPED_UNITS.includes(unit));
      if (absent !== undefined)
        throw new Error(`${absent} is not running: a first join must call restart() for it`);
    },
    async joinAgain() {},
    async reload() {
      const folders = machine.files.list('/run/systemd/system').map((name) => `/run/systemd/system/${name}`);
      dropIns = new Map(
        folders.map((folder) => [
          basename(folder, '.d'),
          machine.files
            .list(folder)
            .map((name) => machine.files.read(`${folder}/${name}`))
            .join('\n'),
        ]),
      );
    },
    async stop(units) {
      for (const unit of units) {
        const child = running.get(unit);
        if (child === undefined) continue;
        running.delete(unit);
        stopped.add(child);
        if (child.exitCode === null && child.kill('SIGKILL')) await once(child, 'exit');
      }
    },
    async restart(units) {
      for (const unit of units) if (!SKIPPED_UNITS.includes(unit)) startUnit(unit);
    },
    async states(units) {
      const objects = ['-f', join(FILES, 'bootstrap'), '-f', at('/etc/kubernetes/bootstrap')];
      bootstrapped ||= kubectlAs(ADMIN, 'apply', ...objects).status === 0;
      return units.map((unit) => {
        if (unit === BOOTSTRAP) return bootstrapped ? 'active' : 'activating';
        if (SKIPPED_UNITS.includes(unit)) return 'active';
        const code = running.get(unit)?.exitCode;
        const isOneshot = /^Type=oneshot$/m.test(unitText(unit));
        return code === (isOneshot ? 0 : null) ? 'active' : 'failed';
      });
    },
  };

  /** @throws {Error} with the last lines of each log */
  async function runJoin(healthMs = 90_000): Promise<void> {
    const { files } = machine;
    const readFacts = async () => facts;
    const openStore = async () => store;
    const readUnitCommand = async (unit: string) => unitText(unit);
    const readUnitLog = async (unit: string) => readFileSync(join(machine.root, `${unit}.log`), 'utf8');
    const waits = { pollMs: 500, healthMs };
    const report = new JoinReport('boot-1');
    try {
      await joinZone({
        files,
        systemd,
        report,
        readFacts,
        openStore,
        readUnitCommand,
        readUnitLog,
        etcdutl: tools['etcdutl'],
        ...waits,
      });
    } catch (error) {
      const log = spawnSync('sh', ['-c', `tail -n 15 ${machine.root}/*.log`], { encoding: 'utf8' }).stdout;
      throw new Error(`${String(error)}\n${log}`, { cause: error });
    }
  }

  async function stop(): Promise<void> {
    stopping = true;
    // Stop clients before their servers: the opposite order hangs.
    for (const child of [...running.values()].toReversed()) {
      if (child.exitCode !== null) continue;
      child.kill('SIGTERM');
      await Promise.race([new Promise((resolve) => child.once('exit', resolve)), sleep(10_000)]);
      child.kill('SIGKILL');
    }
    machine.remove();
  }

  return {
    at,
    authorities,
    facts,
    kubectlAs,
    machine,
    running,
    scriptHere,
    store,
    systemd,
    tools,
    join: runJoin,
    stop,
  };
}
