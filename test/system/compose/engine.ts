/** A Podman of the test's own, with Docker's API. All its state is in one folder, and it can reach no image registry. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { until } from '../../waiting.ts';

const COMMAND_TIMEOUT_MS = 420_000;

/** Returns the command's stdout. The error of a failed command has all its output. */
export function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { env, timeout: COMMAND_TIMEOUT_MS, maxBuffer: Infinity };
    const child = execFile(program, args, options, (error, stdout, stderr) =>
      error === null
        ? resolve(stdout)
        : reject(new Error(`${program} ${args.join(' ')}\n${stdout}\n${stderr}`.slice(-6_000))),
    );
    child.stdin?.end();
  });
}

/** These settings work without systemd, and on hosts with cgroups v1 or low limits. */
const engineSettings = (folder: string): string => `
[containers]
default_ulimits = ["nofile=16384:16384", "nproc=16384:16384"]
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "${folder}/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "${folder}/tmp"
image_copy_tmp_dir = "${folder}"
`;

const storageSettings = (folder: string): string => `
[storage]
driver = "overlay"
graphroot = "${folder}/storage"
runroot = "${folder}/run"
[storage.options.overlay]
skip_mount_home = "true"
`;

const REGISTRY_SETTINGS = `
unqualified-search-registries = ["docker.io"]
[[registry]]
location = "docker.io"
blocked = true
[[registry]]
location = "localhost"
blocked = true
`;

const listFirewall = (): Promise<string> => run('iptables-save', [], process.env);

/** Deletes the iptables chains that Podman's network backend leaves behind, and the rules that jump to them. */
async function removeNetavarkChains(): Promise<void> {
  for (const table of ['filter', 'nat']) {
    const iptables = (...args: string[]): Promise<string> =>
      run('iptables', ['-t', table, ...args], process.env);
    const rules = await iptables('-S');
    const added = [...rules.matchAll(/^-A (\S+) (.*)$/gm)];
    for (const [index, [, chain = '', rule = '']] of [...added.entries()].toReversed()) {
      const position = added.slice(0, index + 1).filter(([, other]) => other === chain).length;
      if (chain.startsWith('NETAVARK') || rule.includes('-j NETAVARK'))
        await iptables('-D', chain, String(position));
    }
    for (const [, chain = ''] of rules.matchAll(/^-N (NETAVARK\S+)$/gm)) await iptables('-X', chain);
  }
}

export class ContainerEngine {
  /** The value of `DOCKER_HOST`. */
  readonly url: string;
  readonly #program: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #service: ChildProcess;
  readonly #healthChecks: Promise<void>;
  #isStopping = false;
  /** False if another Podman of the host was already using the firewall chains, which all share. */
  #ownsFirewallChains = false;

  private constructor(program: string, socket: string, env: NodeJS.ProcessEnv) {
    this.url = `unix://${socket}`;
    this.#program = program;
    this.#env = env;
    this.#service = spawn(program, ['system', 'service', '--time=0', this.url], { env, stdio: 'ignore' });
    this.#healthChecks = this.#runHealthChecks(socket);
  }

  static async start(folder: string): Promise<ContainerEngine> {
    mkdirSync(join(folder, 'networks'), { recursive: true });
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const env = {
      ...process.env,
      CONTAINERS_CONF: write('containers.conf', engineSettings(folder)),
      CONTAINERS_STORAGE_CONF: write('storage.conf', storageSettings(folder)),
      CONTAINERS_REGISTRIES_CONF: write('registries.conf', REGISTRY_SETTINGS),
    };
    const socket = join(folder, 'api.sock');
    const engine = new ContainerEngine(await obtainToolByName('podman'), socket, env);
    engine.#ownsFirewallChains = !(await listFirewall()).includes('NETAVARK');
    await until("Podman's API", 60, async () => existsSync(socket), 100);
    return engine;
  }

  podman(...args: readonly string[]): Promise<string> {
    return run(this.#program, args, this.#env);
  }

  /** Podman leaves health checks to systemd's timers. This runs each container's check until it has passed once. */
  async #runHealthChecks(socket: string): Promise<void> {
    while (!this.#isStopping) {
      await sleep(2_000);
      if (!existsSync(socket)) continue;
      const filters = ['--filter=status=running', '--filter=health=starting', '--filter=health=unhealthy'];
      const ids = await this.podman('ps', '--quiet', ...filters).catch(() => '');
      for (const id of ids.split('\n').filter(Boolean))
        await this.podman('healthcheck', 'run', id).catch(() => undefined);
    }
  }

  /** Removes all containers and networks. The caller deletes the folder, with the images and volumes in it. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#healthChecks;
    try {
      await this.podman('rm', '--all', '--force', '--time=0');
      await this.podman('network', 'prune', '--force');
      if (this.#ownsFirewallChains) await removeNetavarkChains();
    } finally {
      if (this.#service.kill('SIGKILL')) await once(this.#service, 'exit');
    }
  }
}
