/** Tests the local read-only dashboard over HTTP and in a browser, with a running zone and a toy operation. */
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { createServer } from 'node:tls';
import type { Page as BrowserPage } from 'playwright-core';
import { createSelfSignedCa } from '../../../activities/pki/authority.ts';
import { createInProcessCliRunner } from '../../../clients/cli/servers/dashboard.ts';
import { buildProgram } from '../../../clients/cli/program.ts';
import { serveDashboard } from '../../../clients/dashboard/serve.ts';
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { openBrowser } from '../../../docs/pictures/browser.ts';
import { HOUR } from '../../../domain/durations.ts';
import { authorityProfile } from '../../../domain/pki/authorities.ts';
import { issueProxyCertificate } from '../../workers/zone-proxy-certificate.ts';
import { waitForExplanation } from '../../workflows/toy-runtime.ts';
import { skipWithout } from '../../optional-tools.ts';
import { zonewright } from './cli.ts';
import { RunningZone } from './running-zone.ts';
import { ToyOperations } from './toy-operations.ts';
import { deadlineMs } from '../../waiting.ts';

const skip = await skipWithout('chromium');

let toys: ToyOperations;
let zone: RunningZone;
let dashboard: Awaited<ReturnType<typeof serveDashboard>>;
before(async () => {
  toys = await ToyOperations.open();
  zone = await RunningZone.open(toys.address);
  Object.assign(process.env, toys.env, zone.writeContext(toys));
  dashboard = await serveDashboard(createInProcessCliRunner(buildProgram), 0);
});
after(async () => {
  dashboard.server.close();
  dashboard.server.closeAllConnections();
  await zone.close();
  await toys.close();
});

interface Page {
  readonly status: number;
  readonly body: string;
  readonly headers: IncomingHttpHeaders;
}

/** Uses `http.request`, because `fetch` cannot override the Host header. */
const open = (path: string, { method = 'GET', host = new URL(dashboard.url).host } = {}): Promise<Page> =>
  new Promise((resolve, reject) => {
    const asked = request(new URL(path, dashboard.url), { method, headers: { host } }, (answer) => {
      text(answer).then(
        (body) => resolve({ status: answer.statusCode ?? 0, body, headers: answer.headers }),
        reject,
      );
    });
    asked.on('error', reject).end();
  });

async function assertFitsWindow(page: BrowserPage): Promise<void> {
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 800 });
    const over = await page.evaluate<number>('document.documentElement.scrollWidth - innerWidth');
    assert.ok(over <= 0, `${page.url()} is ${over} pixels wider than a window of ${width}`);
  }
}

test('the home page links to a page with a diagram for each zone and operation', async () => {
  const run = await toys.start({ zone: 'zone03', approval: true, reason: '<script>alert(1)</script>' });
  await waitForExplanation(run, ({ question }) => question !== undefined);
  const home = (await open('/')).body;
  assert.match(home, /<a href="\/zones\/zone03">zone03<\/a>/);
  const [, path = ''] = new RegExp(`href="(/operations/${run.id}\\.[0-9a-f]{8})"`).exec(home) ?? [];
  const operation = await open(path);
  assert.match(operation.body, /answer with: zonewright op decide/);
  assert.match(operation.body, /<svg [^>]*aria-label="Timeline of/);
  assert.match(operation.body, /&lt;script&gt;/);
  assert.doesNotMatch(operation.body, /<script/);
  assert.match(String(operation.headers['content-security-policy']), /^default-src 'none'/);
  const shown = (await open('/zones/zone03')).body;
  assert.match(shown, /<svg [^>]*aria-label="Zone zone03\.prod\.example\.com"/);
  assert.match(shown, /zone03\.prod\.example\.com: active, healthy/);
  await run.handle.terminate();
});

test(
  'in a browser, the pages link to each other, fit narrow and wide windows, and log no console messages',
  { skip },
  async (t) => {
    const browser = await openBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage();
    const consoleMessages: string[] = [];
    page.on('console', (message) => consoleMessages.push(message.text()));
    const run = await toys.start({ zone: 'zone03', approval: true });
    await waitForExplanation(run, ({ question }) => question !== undefined);
    t.after(() => run.handle.terminate());
    await page.goto(dashboard.url);
    await assertFitsWindow(page);
    await page.getByRole('link', { name: 'zone03', exact: true }).click();
    await page.getByRole('img', { name: 'Zone zone03.prod.example.com' }).waitFor();
    await assertFitsWindow(page);
    await page.getByRole('link', { name: 'zonewright' }).click();
    await page.getByRole('link', { name: run.id }).click();
    await page.getByRole('img', { name: /^Timeline of/ }).waitFor();
    await assertFitsWindow(page);
    assert.deepEqual(consoleMessages, []);
  },
);

test(
  'the home page shows a blocked operation first, in colour and with its whole reason, and then the state of each zone',
  { skip },
  async (t) => {
    const authority = await createSelfSignedCa(authorityProfile('kubernetes', 'example.test'), 1);
    const proxy = createServer(issueProxyCertificate(authority, 10.5)).listen(0, '127.0.0.1');
    t.after(() => proxy.close());
    await once(proxy, 'listening');
    const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const { aws, store, environment } = loadContext();
    const zoneProxy = { address, listen: address, certFile: 'proxy.crt', keyFile: 'proxy.key' };
    toys.writeContext(toys.address, 'living', { aws, store, environment, zoneProxy });
    t.after(() => zone.writeContext(toys));
    await zone.setReady(zone.nodeOf('worker-1'), 'False');
    t.after(() => zone.setReady(zone.nodeOf('worker-1'), 'True'));
    await zone.storeBackup('recent', new Date(Date.now() - 3 * HOUR).toISOString(), true);
    // A new server, because the other one has cached the zone's health.
    const { server, url } = await serveDashboard(createInProcessCliRunner(buildProgram), 0);
    t.after(() => server.close().closeAllConnections());
    const fault = { type: 'CloudRefused', retryable: false };
    const run = await toys.start({ zone: 'zone03' }, (cloud) => cloud.fail('role.create role', fault));
    const { question } = await waitForExplanation(run, (status) => status.question !== undefined);
    const browser = await openBrowser();
    t.after(() => browser.close());
    const page = await browser.newPage({ colorScheme: 'light' });
    await page.goto(url);

    // The page reloads itself, so these appear even if Temporal's list or the zone's check is late.
    const blocked = page.getByRole('article').filter({ hasText: run.id });
    const card = page.getByRole('article').filter({ hasText: 'Proven backup' });
    await Promise.all([
      blocked.waitFor({ timeout: deadlineMs(60) }),
      card.waitFor({ timeout: deadlineMs(60) }),
    ]);
    assert.equal(await page.getByRole('heading').first().innerText(), 'Blocked operations');
    assert.ok((await blocked.innerText()).includes(question!.text));
    assert.match(await blocked.innerText(), /op decide \S+ <retry\|roll-back\|keep>/);
    const colour = "getComputedStyle(document.querySelector('article')).backgroundColor";
    assert.equal(await page.evaluate(colour), 'rgb(254, 226, 226)');
    const { runId } = await run.handle.describe();
    assert.equal(
      await blocked.getByRole('link', { name: 'Open in the Temporal UI' }).getAttribute('href'),
      `https://temporal.example.com/namespaces/default/workflows/${run.id}/${runId}/user-metadata`,
    );
    const shown = await card.innerText();
    assert.match(shown, /Health\s+unhealthy[^]*worker-1 is not ready: .*it has no network/);
    assert.match(shown, /Proven backup\s+3 h 0 min old[^]*zone03 has no backup schedule/);
    assert.match(shown, /Certificates\s+10 days left[^]*zone-proxy certificate \S+ expires on/);
    await assertFitsWindow(page);

    await run.handle.executeUpdate('abort', { args: [{ actor: 'carol' }] });
    await page
      .getByRole('row')
      .filter({ hasText: run.id })
      .waitFor({ timeout: deadlineMs(60) });
    assert.equal(await blocked.count(), 0);
  },
);

test('the dashboard refuses unknown paths, POST requests and foreign Host headers', async () => {
  assert.match((await open('/zones/zone99')).body, /Cannot find zone &quot;zone99&quot;/);
  assert.match((await open('/zones/--help')).body, /Cannot find zone &quot;--help&quot;/);
  assert.equal((await open('/etc/passwd')).status, 404);
  assert.equal((await open('/zones/%ff')).status, 400);
  assert.equal((await open('/', { method: 'POST' })).status, 405);
  assert.equal((await open('/', { host: 'evil.example.com' })).status, 403);
});

test('the home page shows "None" if there are no zones', async (t) => {
  const store = { bucket: 'fresh-store' };
  toys.writeContext(toys.address, 'fresh', { aws: loadContext().aws, store });
  t.after(() => Object.assign(process.env, { ZONEWRIGHT_CONTEXT: 'living' }));
  process.env['ZONEWRIGHT_CONTEXT'] = 'fresh';
  await withAws(loadContext(), ({ s3 }) => s3.send(new CreateBucketCommand({ Bucket: store.bucket })));
  assert.match((await open('/')).body, /<h2>Zones<\/h2>\s*<p>None<\/p>/);
});

test('a port that is in use is refused', async () => {
  const { code, stderr } = await zonewright(['dashboard', '--port', new URL(dashboard.url).port]);
  assert.equal(code, 3);
  assert.match(stderr, /^error: Cannot serve at port \d+[^]*expected: a free port; choose one with "--port"/);
});
