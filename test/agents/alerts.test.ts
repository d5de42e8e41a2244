/** Tests alert delivery with a real Alertmanager and the configuration that the join writes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test, type TestContext } from 'node:test';
import { alertmanagerConfigFiles } from '../../agents/configs/alerts.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { ALERTMANAGER_FILES } from '../../domain/machines/alerts.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { machineConfig } from './machine-fixture.ts';
import { unitCommand } from './unit-files.ts';
import { until, deadlineMs } from '../waiting.ts';

/** Starts a webhook receiver that records the name and status of each alert. */
async function startReceiver(t: TestContext) {
  const heard: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((fields) => {
      const { alerts } = fields as { alerts: { status: string; labels: { alertname: string } }[] };
      heard.push(...alerts.map(({ status, labels }) => `${labels.alertname} ${status}`));
      response.end();
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return { heard, webhook: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

/** Returns a border's machine configuration. */
const border = (fields: object = {}) =>
  machineConfigSchema.parse({ ...machineConfig('border', '172.16.0.4'), ...fields });

/** Alertmanager reads its templates from a fixed path, so mount them there. */
const WITH_TEMPLATES =
  'mount -t tmpfs share /usr/share && mkdir /usr/share/prometheus && ln -s "$0" /usr/share/prometheus/alertmanager && exec "$@"';

/** Starts Alertmanager with its unit's command and the configuration that the join writes for `alerts`. */
async function startAlertmanager(t: TestContext, alerts: object): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-alerts-'));
  const [file] = alertmanagerConfigFiles(border({ monitoring: true, alerts }), () => undefined);
  writeFileSync(join(folder, 'config.yml'), file!.text.replace('group_wait: 10s', 'group_wait: 0s'));
  const address = `127.0.0.1:${await findFreeLocalPort()}`;
  const [, ...args] = unitCommand('zonewright-alertmanager.service', {}).map((word) =>
    word.replace(ALERTMANAGER_FILES.config, join(folder, 'config.yml')).replace('/var/lib', folder),
  );
  const templates = await obtainToolByName('alertmanager-templates');
  const command = [await obtainToolByName('alertmanager'), ...args, `--web.listen-address=${address}`];
  const child = spawn('unshare', ['--mount', 'sh', '-c', WITH_TEMPLATES, templates, ...command], {
    stdio: 'ignore',
  });
  const ended = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
    rmSync(folder, { recursive: true });
  });
  await until(
    'Alertmanager is ready',
    60,
    () => fetch(`http://${address}/-/ready`).catch(() => undefined),
    20,
  );
  return `http://${address}/api/v2/alerts`;
}

test(
  'each receiver in the zone file gets the firing alerts of its severity',
  { timeout: deadlineMs(120) },
  async (t) => {
    const everything = await startReceiver(t);
    const pages = await startReceiver(t);
    const url = await startAlertmanager(t, [
      { webhook: everything.webhook },
      { webhook: pages.webhook, severity: 'page' },
    ]);
    const alerts = [
      { labels: { alertname: 'MachineSilent', severity: 'page' } },
      { labels: { alertname: 'DiskFull', severity: 'ticket' } },
    ];
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(alerts) });
    assert.equal(response.status, 200);
    await until(
      'both receivers have their alerts',
      60,
      async () => everything.heard.length === 2 && pages.heard.length === 1,
      20,
    );
    assert.deepEqual(everything.heard.toSorted(), ['DiskFull firing', 'MachineSilent firing']);
    assert.deepEqual(pages.heard, ['MachineSilent firing']);
  },
);

test('the image’s receivers are the default, and no file is written without monitoring', () => {
  assert.deepEqual(
    alertmanagerConfigFiles(border(), () => 'theirs'),
    [],
  );
  const [file] = alertmanagerConfigFiles(border({ monitoring: true, alerts: [] }), (path) => `of ${path}`);
  assert.match(file?.text ?? '', new RegExp(`of ${ALERTMANAGER_FILES.image}$`));
  assert.deepEqual([file?.mode, file?.owner], [0o600, ALERTMANAGER_FILES.user]);
});
