/** The workers, CLI and zone of one checkout, with the AWS emulator and Temporal. The zone has no machines. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freeAddresses } from '../free-addresses.ts';
import { bucket, startServers, startZone } from '../services/pipeline-fixture.ts';
import { deadlineMs, until } from '../waiting.ts';
import { envVariableForToolPath } from '../../toolchain/engine.ts';
import { obtainAllTools } from '../../toolchain/index.ts';

/** An earlier release gets today's programs, so that it builds none itself. */
async function shareTools() {
  const paths = await obtainAllTools([
    'etcd',
    'etcdutl',
    'haproxy',
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
  ]);
  for (const [tool, path] of Object.entries(paths)) process.env[envVariableForToolPath(tool)] = path;
}

await shareTools();

export class Installation {
  readonly folder = mkdtempSync(join(tmpdir(), 'zonewright-installation-'));
  readonly #cleanUps = [() => rmSync(this.folder, { recursive: true, force: true })];
  readonly #options = {
    cwd: this.folder,
    env: {
      ...process.env,
      ZONEWRIGHT_HOME: this.folder,
      ZONEWRIGHT_SANDBOX_HOME: join(this.folder, 'none'),
      ZONEWRIGHT_CONTEXT: 'dev',
      ZONEWRIGHT_POLL_MS: '100',
      ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '100',
    },
  };
  checkout;
  cloud;
  temporal;
  zone;
  #serve;

  async start(checkout) {
    const defer = (cleanUp) => this.#cleanUps.push(cleanUp);
    Object.assign(this, await startServers(defer));
    this.zone = await startZone(this.cloud, this.temporal, defer, checkout);
    const shared = {
      temporal: { address: this.temporal.address, namespace: 'default' },
      aws: this.cloud.aws,
      store: { bucket },
    };
    const environment = { name: 'dev', domain: 'dev.zonewright.test' };
    this.write('contexts/backups.yaml', JSON.stringify({ ...shared, environment: { name: 'dev' } }));
    this.write('contexts/dev.yaml', JSON.stringify({ ...shared, environment }));
    defer(() => this.#stopServing());
    await this.serve(checkout);
  }

  /** Replaces the control plane and the CLI. Returns the report of `/healthz`, once it is healthy. */
  async serve(checkout, context = 'dev') {
    await this.#stopServing();
    this.checkout = checkout;
    const addresses = await freeAddresses(['health', 'metrics', 'worker-metrics']);
    const flags = Object.entries(addresses).map(([flag, address]) => `--${flag}=${address}`);
    const env = { ...this.#options.env, ZONEWRIGHT_CONTEXT: context };
    this.#serve = spawn(process.execPath, [this.#cli, 'serve', ...flags], { cwd: this.folder, env });
    let log = '';
    let report;
    this.#serve.stderr.on('data', (text) => (log += text));
    await until('serve is healthy', 120, async () => {
      if (this.#serve.exitCode !== null) return true;
      report = await (await fetch(`http://${addresses.health}/healthz`)).json();
      return report.healthy;
    }).catch(() => assert.fail(log));
    assert.equal(this.#serve.exitCode, null, log);
    return report;
  }

  write(name, text) {
    mkdirSync(join(this.folder, name, '..'), { recursive: true });
    writeFileSync(join(this.folder, name), text);
  }

  /** Runs a command with `--json`. */
  run(line) {
    return this.#node(this.#cli, ...line.split(' '), '--json');
  }

  /** Evaluates an expression in which `zonewright` is a connection of the library. */
  evaluate(expression) {
    const program = `import { connect } from ${JSON.stringify(join(this.checkout, 'clients/library/index.ts'))};
      const zonewright = await connect();
      console.log(JSON.stringify(${expression}));
      await zonewright.close();`;
    return this.#node('--input-type=module', '--eval', program);
  }

  async stop() {
    for (const cleanUp of this.#cleanUps.splice(0).toReversed()) await cleanUp();
  }

  get #cli() {
    return join(this.checkout, 'clients/cli/main.ts');
  }

  #node(...args) {
    return new Promise((resolve) => {
      const options = { ...this.#options, timeout: deadlineMs(120) };
      const child = execFile(process.execPath, args, options, (_error, stdout, stderr) =>
        resolve({ code: child.exitCode, json: stdout === '' ? undefined : JSON.parse(stdout), stderr }),
      );
    });
  }

  async #stopServing() {
    if (this.#serve?.kill()) await once(this.#serve, 'exit');
  }
}
