/** Who is told of a zone's alerts: the real Alertmanager with what the join writes for it. */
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
import { alertsFiles } from '../../agents/configs/alerts.ts';
import { freePort } from '../../clients/access/free-port.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { ALERTMANAGER_FILES } from '../../domain/machines/alerts.ts';
import { obtain } from '../../toolchain/index.ts';
import { machineConfig } from './machine-fixture.ts';
import { eventually } from './router-fixture.ts';
import { unitCommand } from './unit-files.ts';

/** A receiver that keeps the names of alerts that it was told, with what became of each. */
async function hearing(t: TestContext) {
  const heard: string[] = [];
  const server = createServer((request, response) => {
    void json(request).then((told) => {
      const { alerts } = told as { alerts: { status: string; labels: { alertname: string } }[] };
      heard.push(...alerts.map(({ status, labels }) => `${labels.alertname} ${status}`));
      response.end();
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return { heard, webhook: `http://127.0.0.1:${(server.address() as AddressInfo).port}/` };
}

/** What a border is told. */
const border = (told: object = {}) =>
  machineConfigSchema.parse({ ...machineConfig('border', '172.16.0.4'), ...told });

/** It reads them where the image has them, whatever it is told. */
const WITH_TEMPLATES =
  'mount -t tmpfs share /usr/share && mkdir /usr/share/prometheus && ln -s "$0" /usr/share/prometheus/alertmanager && exec "$@"';

/** As the unit runs it, with what the join leaves on a border that is told so. */
async function startAlertmanager(t: TestContext, alerts: object): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-alerts-'));
  const [file] = alertsFiles(border({ monitoring: true, alerts }), () => undefined);
  writeFileSync(join(folder, 'config.yml'), file!.text.replace('group_wait: 10s', 'group_wait: 0s'));
  const address = `127.0.0.1:${await freePort()}`;
  const [, ...args] = unitCommand('zonewright-alertmanager.service', {}).map((word) =>
    word.replace(ALERTMANAGER_FILES.config, join(folder, 'config.yml')).replace('/var/lib', folder),
  );
  const templates = await obtain('alertmanager-templates');
  const command = [await obtain('alertmanager'), ...args, `--web.listen-address=${address}`];
  const child = spawn('unshare', ['--mount', 'sh', '-c', WITH_TEMPLATES, templates, ...command], {
    stdio: 'ignore',
  });
  const ended = once(child, 'exit');
  t.after(async () => {
    child.kill('SIGKILL');
    await ended;
    rmSync(folder, { recursive: true });
  });
  await eventually(() => fetch(`http://${address}/-/ready`).catch(() => undefined), 'it answers', 60_000);
  return `http://${address}/api/v2/alerts`;
}

test('receivers of the zone file hear what fires, each of its severity', { timeout: 120_000 }, async (t) => {
  const [everything, pages] = [await hearing(t), await hearing(t)];
  const url = await startAlertmanager(t, [
    { webhook: everything.webhook },
    { webhook: pages.webhook, severity: 'page' },
  ]);
  const alerts = [
    { labels: { alertname: 'MachineSilent', severity: 'page' } },
    { labels: { alertname: 'DiskFull', severity: 'ticket' } },
  ];
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch(url, { method: 'POST', headers, body: JSON.stringify(alerts) });
  assert.equal(answer.status, 200);
  await eventually(
    async () => everything.heard.length === 2 && pages.heard.length === 1,
    'all are told',
    60_000,
  );
  assert.deepEqual(everything.heard.toSorted(), ['DiskFull firing', 'MachineSilent firing']);
  assert.deepEqual(pages.heard, ['MachineSilent firing']);
});

test('where the zone file names none, those of the image are told; without monitoring there is nothing', () => {
  assert.deepEqual(
    alertsFiles(border(), () => 'theirs'),
    [],
  );
  const [file] = alertsFiles(border({ monitoring: true, alerts: [] }), (path) => `of ${path}`);
  assert.match(file?.text ?? '', new RegExp(`of ${ALERTMANAGER_FILES.image}$`));
  assert.deepEqual([file?.mode, file?.owner], [0o600, ALERTMANAGER_FILES.user]);
});
