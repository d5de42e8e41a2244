/** An ordinary user who has only a kubeadm control plane and an S3 bucket. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdAccess } from '../../activities/cloud/etcd/client.ts';
import type { HealthReport } from '../../clients/serve/health.ts';
import type { CliResult } from '../clients/cli/cli.ts';
import { freeAddresses } from '../free-addresses.ts';
import { BUCKET, CREDENTIALS } from '../machine/stand-ins.ts';
import { until, deadlineMs } from '../waiting.ts';

const AS_NON_ROOT = process.getuid?.() === 0 ? ['unshare', '--map-user=65534', '--map-group=65534'] : [];
const FROM_CHECKOUT = [process.execPath, join(import.meta.dirname, '../../clients/cli/main.ts')];

export const attachCommand = ({ etcd }: { etcd: EtcdAccess }, store: { endpoint: string }) => [
  'etcd',
  'attach',
  'prod',
  `--store=s3://${BUCKET}`,
  `--store-endpoint=${store.endpoint}`,
  `--endpoints=${etcd.endpoints.join()}`,
  `--cacert=${etcd.caFile}`,
  `--cert=${etcd.certFile}`,
  `--key=${etcd.keyFile}`,
];

export class ClusterUser {
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-attached-'));
  readonly home = join(this.folder, 'config');
  addresses!: Record<'temporal' | 'health' | 'metrics' | 'workerMetrics', string>;
  /** What `serve` has logged. */
  log = '';
  #serve: ChildProcess | undefined;
  readonly #command: string[];
  readonly #options = {
    cwd: this.folder,
    env: {
      ...process.env,
      ZONEWRIGHT_HOME: this.home,
      ZONEWRIGHT_SANDBOX_HOME: join(this.folder, 'no-sandbox'),
      ZONEWRIGHT_CONTEXT: '',
      ZONEWRIGHT_ACTOR: 'alice@example.com',
      AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
    },
  };

  /** The user's environment variables, which a test may change. */
  readonly env: NodeJS.ProcessEnv = this.#options.env;

  /**
   * @param command how the user starts zonewright
   * @param wrapper a command that runs it elsewhere, such as in a network namespace
   */
  constructor(command = FROM_CHECKOUT, wrapper: string[] = []) {
    this.#command = [...wrapper, ...AS_NON_ROOT, ...command];
  }

  readonly start = (...args: string[]) =>
    spawn(this.#command[0] ?? '', [...this.#command.slice(1), ...args], this.#options);

  readonly run = (...args: string[]) =>
    new Promise<CliResult>((resolve) => {
      const options = { ...this.#options, timeout: deadlineMs(180) };
      const child = execFile(
        this.#command[0] ?? '',
        [...this.#command.slice(1), ...args],
        options,
        (_error, stdout, stderr) => resolve({ code: child.exitCode, stdout, stderr }),
      );
    });

  readonly good = async (...args: string[]) => {
    const { code, stdout, stderr } = await this.run(...args);
    assert.equal(code, 0, `${stdout}${stderr}\n${this.log.slice(-3_000)}`);
    return stdout;
  };

  /** Asserts that the command fails with this message, and without a stack trace. */
  readonly refused = async (message: RegExp, ...args: string[]) => {
    const { code, stderr } = await this.run(...args);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /unexpected|^\s+at /im);
    assert.notEqual(code, 0);
  };

  /** The backups of `prod`, latest first. */
  readonly backups = async (...flags: string[]) =>
    JSON.parse(await this.good('etcd', 'backups', 'prod', '--json', ...flags)).backups;

  readonly health = async () =>
    (await (await fetch(`http://${this.addresses.health}/healthz`)).json()) as HealthReport;

  /** Moves the context that attaching wrote off the default ports. */
  async useFreePorts() {
    this.addresses = await freeAddresses(['temporal', 'health', 'metrics', 'workerMetrics']);
    appendFileSync(
      join(this.home, 'contexts/backups.yaml'),
      `temporal: { address: "${this.addresses.temporal}", namespace: default, embedded: true }\n`,
    );
  }

  async serve(isReady = ({ healthy }: HealthReport) => healthy) {
    const { health, metrics, workerMetrics } = this.addresses;
    const flags = [`--health=${health}`, `--metrics=${metrics}`, `--worker-metrics=${workerMetrics}`];
    this.#serve = this.start('serve', ...flags);
    this.#serve.stderr?.on('data', (text) => (this.log += text));
    await until('serve is healthy', 120, async () => isReady(await this.health())).catch(() =>
      assert.fail(this.log),
    );
  }

  get servePid() {
    return this.#serve?.pid;
  }

  async stopServing() {
    if (this.#serve?.kill()) await once(this.#serve, 'exit');
  }

  async close() {
    await this.stopServing();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
