/**
 * The sandbox of an earlier release, whose control plane can be switched to today's code. The servers and the machines
 * stay the release's own. The sandbox is kept in `/var/lib/zonewright/release-<version>`, which you can delete.
 *
 * All state is in the sandbox's home, so a script can leave a zone up and a later process can go on with it:
 *
 *     const release = await openRelease('0.1.0');
 *     await release.up();
 *     await release.oldCli.good('zone', 'create', release.example('zone.yaml'), '--yes');
 *     await release.switchWorkers();
 *     await release.newCli.good('zone', 'health', 'zone03');
 *     await release.down();
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ContextFile, sandboxContextFile } from '../../domain/context.ts';
import { adminArn } from '../../sandbox/aws/iam/identity.ts';
import { SOURCE_IMAGE_OWNER } from '../../sandbox/aws/ec2/images.ts';
import { launchService, waitForServiceReady } from '../../sandbox/launch.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { TEMPORAL_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { internetNamespaceName } from '../../sandbox/network/names.ts';
import { zoneProxyService } from '../../sandbox/own-processes.ts';
import { terminateProcesses } from '../../sandbox/processes.ts';
import type { SandboxService } from '../../sandbox/services.ts';
import {
  logFolder,
  readSandboxState,
  type SandboxState,
  sandboxStatePath,
  writePrivateJson,
} from '../../sandbox/state.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../sandbox/zone-proxy-certificate.ts';
import '../aws-environment.ts';
import type { CliResult } from '../clients/cli/cli.ts';
import { obtainCheckout, type Release, toolVariables } from './old-checkout.ts';

const ROOT = join(import.meta.dirname, '../..');
const PROXY_PORT = 7234;
const STOP_GRACE_MS = 15_000;
/** The timeouts that every release's sandbox sets for its workers. */
const WORKER_TIMEOUTS = {
  ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '2000',
  ZONEWRIGHT_REQUEST_TIMEOUT_MS: '8000',
  ZONEWRIGHT_LONGEST_REQUEST_MS: '8000',
  ZONEWRIGHT_POLL_MS: '500',
};

/** In S3 a bucket belongs to an account, which today's CLI checks. The S3 server of 0.1.0's sandbox names an access key. */
const SET_BUCKET_OWNER = `
import json, os, sys
acl = json.loads(os.getxattr(sys.argv[1], 'user.acl'))
os.setxattr(sys.argv[1], 'user.acl', json.dumps({**acl, 'Owner': sys.argv[2]}).encode())`;

type Variables = Readonly<Record<string, string>>;

/** The CLI of one checkout, without a terminal. */
export class Cli {
  readonly root: string;
  /** What a shell needs to run this CLI against the sandbox. */
  readonly env: Variables;

  constructor(root: string, env: Variables) {
    this.root = root;
    this.env = env;
  }

  run(...args: string[]): Promise<CliResult> {
    const main = join(this.root, 'clients/cli/main.ts');
    const options = { env: { ...process.env, ...this.env }, maxBuffer: Infinity };
    return new Promise((resolve) => {
      const child = execFile(process.execPath, [main, ...args], options, (_, stdout, stderr) =>
        resolve({ code: child.exitCode, stdout, stderr }),
      );
      child.stdin?.end();
    });
  }

  /** Fails with the command's output unless it exits with 0. */
  async good(...args: string[]): Promise<CliResult> {
    const result = await this.run(...args);
    assert.equal(result.code, 0, `zonewright ${args.join(' ')}\n${result.stderr}\n${result.stdout}`);
    return result;
  }

  async json<T>(...args: string[]): Promise<T> {
    return JSON.parse((await this.good(...args, '--json')).stdout) as T;
  }
}

/** Obtains the release and its tools, and starts nothing. Each release has a fixed home, which keeps its baked images. */
export async function openRelease(release: Release): Promise<OldRelease> {
  const home = `/var/lib/zonewright/release-${release}`;
  const env = {
    ZONEWRIGHT_SANDBOX_HOME: home,
    ZONEWRIGHT_HOME: join(home, 'user'),
    ZONEWRIGHT_CONTEXT: 'sandbox',
    ZONEWRIGHT_ACTOR: 'alice@example.com',
  };
  const oldCli = new Cli(await obtainCheckout(release), { ...env, ...(await toolVariables(release)) });
  return new OldRelease(release, home, oldCli, new Cli(ROOT, env));
}

export class OldRelease {
  readonly release: Release;
  readonly home: string;
  readonly oldCli: Cli;
  readonly newCli: Cli;

  constructor(release: Release, home: string, oldCli: Cli, newCli: Cli) {
    this.release = release;
    this.home = home;
    this.oldCli = oldCli;
    this.newCli = newCli;
  }

  /** Path of a file in the release's `examples` folder. */
  example(name: string): string {
    return join(this.oldCli.root, 'examples', name);
  }

  /** 0.1.0 has no `zoneProxy` and no `workerMetrics`. */
  get state(): SandboxState {
    const state = readSandboxState(this.home);
    if (state === undefined)
      throw new Error(`Cannot read the sandbox in "${this.home}": expected it to be up`);
    return state;
  }

  /** Starts the release's sandbox and workers, after taking down what an interrupted run left. */
  async up(): Promise<void> {
    await this.down();
    await this.oldCli.good('sandbox', 'up');
    if (existsSync(sandboxContextFile(this.home))) return;
    writePrivateJson(sandboxContextFile(this.home), firstReleaseContext(this.state));
    await runHostCommand('python3', [
      '-c',
      SET_BUCKET_OWNER,
      join(this.home, 's3', this.state.bucket),
      this.state.accountId,
    ]);
  }

  /** Also ends the processes of today's code. Baked images stay. */
  async down(): Promise<void> {
    await this.oldCli.good('sandbox', 'down');
  }

  /**
   * Steps 1 and 2 of docs/control-plane/upgrading.md. Calling it again restarts today's processes, with the code as it is then.
   *
   * A sandbox runs all hosts in one process, so the old `workflows` worker first gets a process of its own. That of 0.1.0
   * is only stopped: it has no version, and today's workers cannot run beside it.
   */
  async switchWorkers(): Promise<void> {
    if (this.release !== '0.1.0' && this.#has('workers'))
      await this.#start(worker('old-workflows', this.oldCli, 'workflows'));
    await this.#stop('workers');
    await Promise.all([
      this.#start(worker('new-activities', this.newCli, 'aws,pki,keeper')),
      this.#has(zoneProxyService.name) && this.#start(zoneProxyService),
    ]);
    await this.#start(worker('new-workflows', this.newCli, 'workflows'));
  }

  /**
   * Gives a sandbox of 0.1.0 a zone proxy on a second port of Temporal's address, as a user would before `migrate`. Old borders
   * keep reaching Temporal on the first.
   */
  async addZoneProxy(): Promise<void> {
    const { addresses } = this.state;
    const listen = `${addresses.computer}:${PROXY_PORT}`;
    const forward = `ip daddr ${TEMPORAL_SERVICE_ADDRESS} tcp dport ${PROXY_PORT} dnat to ${listen}`;
    const table = `table ip zone-proxy { chain in { type nat hook prerouting priority dstnat - 1; ${forward}; }; }`;
    await runHostCommand('ip', ['netns', 'exec', internetNamespaceName(addresses.index), 'nft', table]);
    createZoneProxyCertificate(this.home, TEMPORAL_SERVICE_ADDRESS);
    const files = zoneProxyFiles(this.home);
    const proxy = {
      address: `${TEMPORAL_SERVICE_ADDRESS}:${PROXY_PORT}`,
      listen,
      ...files,
      caFile: files.certFile,
    };
    writePrivateJson(sandboxContextFile(this.home), { ...firstReleaseContext(this.state), zoneProxy: proxy });
    writePrivateJson(sandboxStatePath(this.home), { ...this.state, zoneProxy: listen });
    await this.#start(zoneProxyService);
  }

  /** Step 4 of docs/control-plane/upgrading.md. */
  async stopOldWorkflows(): Promise<void> {
    await this.#stop('old-workflows');
  }

  #has(name: string): boolean {
    return this.state.processes.some((running) => running.name === name);
  }

  /** Replaces the process of that name, and lists it in the state file for `sandbox status` and `sandbox down`. */
  async #start(service: SandboxService): Promise<void> {
    await this.#stop(service.name);
    const context = { home: this.home, state: this.state, tools: {} };
    const running = await launchService(service, context);
    const { state } = this;
    writePrivateJson(sandboxStatePath(this.home), { ...state, processes: [...state.processes, running] });
    await waitForServiceReady(service, running, context);
  }

  async #stop(name: string): Promise<void> {
    const named = this.state.processes.filter((running) => running.name === name);
    await terminateProcesses(named, STOP_GRACE_MS);
    const { state } = this;
    const processes = state.processes.filter((running) => running.name !== name);
    writePrivateJson(sandboxStatePath(this.home), { ...state, processes });
  }
}

/** A Temporal worker from the checkout of `cli`. It logs to `<home>/log/<name>.log`. */
function worker(name: string, cli: Cli, hosts: string): SandboxService {
  return {
    name,
    tools: [],
    launch: () => ({
      command: process.execPath,
      args: [join(cli.root, 'workers/main.ts'), '--host', hosts],
      env: { ...WORKER_TIMEOUTS, ...cli.env },
    }),
    ready: async ({ home }) =>
      readFileSync(join(logFolder(home), `${name}.log`), 'utf8').includes('worker ready'),
  };
}

/**
 * 0.1.0 derives its context from the state file, and later releases read a file. This is that context as a user of 0.1.0
 * would have it, with `people` and the source image's owner added.
 */
function firstReleaseContext(state: SandboxState): ContextFile {
  const { region, accessKeyId, secretAccessKey, namespace } = state;
  return {
    temporal: { address: state.temporalAddress, namespace, fromMachines: `${TEMPORAL_SERVICE_ADDRESS}:7233` },
    aws: { region, endpoint: state.awsEndpoint, credentials: { accessKeyId, secretAccessKey } },
    store: { bucket: state.bucket },
    environment: { name: namespace, domain: state.environmentDomain },
    people: { 'sandbox-admin': { aws: adminArn(state.accountId), may: 'cluster-admin' } },
    sourceImage: `${SOURCE_IMAGE_OWNER}/${state.sourceImageName}`,
    dns: { resolvers: [state.addresses.resolver] },
  };
}
