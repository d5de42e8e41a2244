/** Runs `node roll` against a played cluster, as a user who has no zonewright context. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { CODE_ROOT } from '../../bin/installation.ts';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import { until } from '../waiting.ts';

export class RollUser {
  /** The nodes for which the action has run, in order. */
  actions = [];
  /** What the action does to its node. The action fails if this throws. */
  act = (node) => void this.cluster.reboot(node);
  env = {};
  #server = createServer(async ({ url }, response) => {
    this.actions.push(url.slice(1));
    const status = await Promise.try(this.act, url.slice(1)).then(
      () => 200,
      () => 500,
    );
    response.writeHead(status).end();
  });

  static async of(cluster) {
    const { kubectl } = await obtainAllTools(['temporal', 'kubectl']);
    const user = Object.assign(new RollUser(), {
      cluster,
      home: mkdtempSync(join(cluster.servers.folder, 'user-')),
    });
    user.env = { PATH: `${dirname(kubectl)}:${process.env['PATH']}` };
    await once(user.#server.listen(0, '127.0.0.1').unref(), 'listening');
    const call = `fetch('http://127.0.0.1:${user.#server.address().port}/' + process.env.ZONEWRIGHT_NODE_NAME).then((r) => process.exit(r.ok ? 0 : 7))`;
    user.script('action', `echo "acting on $ZONEWRIGHT_NODE_NAME"; exec ${process.execPath} -e "${call}"`);
    return user;
  }

  script(name, body) {
    writeFileSync(join(this.home, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  }

  start(words) {
    const env = {
      HOME: this.home,
      ZONEWRIGHT_CACHE: cacheRoot(),
      KUBECONFIG: this.cluster.kubeconfig,
      ...this.env,
    };
    const child = spawn(process.execPath, [join(CODE_ROOT, 'clients/cli/main.ts'), ...words.split(' ')], {
      cwd: this.home,
      env,
    });
    const started = { child, output: '', stdout: '', ended: once(child, 'close').then(([code]) => code) };
    child.stdout.on('data', (text) => (started.stdout += text));
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (started.output += text));
    return started;
  }

  /** Asserts the exit code. */
  async run(words, code = 0) {
    const started = this.start(words);
    assert.equal(await started.ended, code, started.output);
    if (process.env['ZONEWRIGHT_SHOW_OUTPUT']) console.log(`$ ${words}\n${started.output}`);
    return started;
  }

  /** Starts a command, and returns it once it has printed a line. */
  async startUntil(words, line) {
    const started = this.start(words);
    await until(`${line}`, 120, async () => line.test(started.output) || started.child.exitCode !== null, 20);
    assert.match(started.output, line);
    return started;
  }
}
