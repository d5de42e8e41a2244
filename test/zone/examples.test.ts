/**
 * Runs the unmodified services of `examples/services` in a zone with HTTPS and sign-in, and reaches each from outside by
 * its public name. Their container images come from the machine image or from the zone's own registry.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { Agent, fetch } from 'undici';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { fetchHttps } from '../agents/acme-fixture.ts';
import { Browser, type Page } from '../agents/browser.ts';
import { good, root, until } from '../system/cli.ts';
import { InternetServices } from './internet-services.ts';
import { sharedSandbox, ZONE_FILE } from './shared-zone.ts';

const ZONE = 'zone10';
const DOMAIN = `${ZONE}.dev.zonewright.test`;
const EXAMPLES = join(root, 'examples');
const CLIENT = { client_id: ZONE, client_secret: 'known to two' };
const PASSWORD = 'for this test only';
suite('examples of services', { timeout: 2_400_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-examples-'));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const apply = (path: string, ...more: string[]) =>
    good('service', 'apply', path, '--zone', ZONE, '--yes', '--soak', '1s', ...more);
  const example = (name: string) => apply(join(EXAMPLES, 'services', `${name}.yml`));
  let outside: InternetServices;
  let acmeRoot: string;
  let images: string;

  /** Copies the zone recipe and enables its commented-out line that preloads a folder of "docker save" archives. */
  function recipe(): string {
    const own = join(folder, 'image');
    cpSync(join(EXAMPLES, 'images/zone'), own, { recursive: true });
    const text = readFileSync(join(own, 'recipe.yaml'), 'utf8');
    const line = /# (- \{ to: \/usr\/share\/zonewright\/images, path: images \})/;
    assert.match(text, line);
    writeFileSync(join(own, 'recipe.yaml'), text.replace(line, '$1'));
    mkdirSync(join(own, 'images'));
    cpSync(images, join(own, 'images/examples.tar'));
    return own;
  }

  before(async () => {
    await sharedSandbox();
    images = await obtainToolByName('example-images');
    outside = await InternetServices.start(folder, {
      clients: [{ ...CLIENT, redirect_uris: [`https://handbook.${DOMAIN}/oauth2/callback`] }],
      features: {
        registration: { enabled: true },
        registrationManagement: { enabled: true },
        clientCredentials: { enabled: true },
      },
    });
    const { authority, directory, issuer } = outside;
    const https = { contact: 'ops@example.test', directory, authority };
    const signIn = { issuer, clientId: ZONE, emailDomains: ['example.test'], authority };
    const text = readFileSync(ZONE_FILE, 'utf8')
      .replace('zone: 5', 'zone: 10')
      .replace('10.65.', '10.70.')
      .replace('10.97.', '10.102.')
      .replace('[80, 443]', '[80, 443, 6379]')
      .replace(/recipe: .*/, `recipe: ${recipe()}`)
      .concat(`\nhttps: ${JSON.stringify(https)}\nsignIn: ${JSON.stringify(signIn)}\n`);
    await good('zone', 'create', file('zone.yaml', text), '--yes');
    await good('secret', 'set', `${ZONE}-sign-in`, '--file', file('client', CLIENT.client_secret));
    acmeRoot = await fetchHttps(outside.roots, authority);
  });
  after(async () => {
    await good('zone', 'destroy', ZONE, '--yes');
    await outside.stop();
    for (const secret of [`${ZONE}-sign-in`, 'redis.conf']) await good('secret', 'rm', secret, '--yes');
    rmSync(folder, { recursive: true });
  });

  const browser = () =>
    new Browser({
      find: async ({ hostname, port }) => ({
        host: /^[\d.]+$/.test(hostname) ? hostname : await outside.find(hostname),
        port: Number(port || 443),
      }),
      ca: [acmeRoot, outside.authority],
    });
  /** Opens a service by its public name in a simulated browser. */
  const openService = (service: string, userAgent = browser()): Promise<Page> =>
    userAgent.open(`https://${service}.${DOMAIN}/`);
  const shows = (service: string, text: RegExp, userAgent?: Browser) =>
    until(`${service} to show ${text}`, 120, async () =>
      text.test((await openService(service, userAgent)).text),
    );

  test('site is served over TLS from the browser to each instance', async () => {
    await example('site');
    for (const number of [1, 2]) await shows('site', new RegExp(`^from site@${number} by https$`));
  });

  test('hello runs as a systemd unit instead of a container', async () => {
    await example('unit');
    await shows('hello', /^hello [12]\n$/);
  });

  test('redis is reachable over TCP and requires the password from its secret', async () => {
    await good('secret', 'set', 'redis.conf', '--file', file('redis.conf', `requirepass "${PASSWORD}"\n`));
    await example('redis');
    const sendCommands = async (...commands: string[]): Promise<string> => {
      const socket = connect({ host: await outside.find(`redis.${DOMAIN}`), port: 6379 });
      socket.end(commands.map((command) => `${command}\r\n`).join(''));
      let text = '';
      socket.on('data', (data: Buffer) => (text += data.toString()));
      await once(socket, 'close');
      return text;
    };
    const answer = await until('redis to answer', 60, async () => {
      const text = await sendCommands(`AUTH "${PASSWORD}"`, 'SET greeting hello', 'GET greeting');
      return text !== '' && text;
    });
    assert.equal(answer, '+OK\r\n+OK\r\n$5\r\nhello\r\n');
    assert.match(await sendCommands('GET greeting'), /^-NOAUTH/);
  });

  test('nodes run an image pushed to the registry, which keeps it across a roll', async () => {
    await example('registry');
    const port = String(await findFreeLocalPort());
    const skopeo = [await obtainToolByName('skopeo'), '--insecure-policy'];
    const repository = `docker://localhost:${port}/team/shop`;
    const through = ['zone', 'tunnel', ZONE, '--to', 'worker-0:5000', '--port', port, '--', ...skopeo];
    const copy = ['copy', '--dest-tls-verify=false', `docker-archive:${images}:caddy:2`];
    await good(...through, ...copy, `${repository}:1`);
    const shop = readFileSync(join(EXAMPLES, 'services/site.yml'), 'utf8')
      .replaceAll('site', 'shop')
      .replace('image: caddy:2', 'image: registry.zone.local/team/shop:1');
    await apply(file('shop.yml', shop));
    await shows('shop', /^from shop@[12] by https$/);
    await good('service', 'restart', ZONE, 'registry', '--yes', '--soak', '1s');
    const { stdout } = await good(...through, 'list-tags', '--tls-verify=false', repository);
    assert.deepEqual((JSON.parse(stdout) as { Tags: string[] }).Tags, ['1']);
  });

  test("a container can get a token with its service's OAuth 2 client credentials", async () => {
    const text = readFileSync(join(EXAMPLES, 'services/site.yml'), 'utf8')
      .replaceAll('site', 'client')
      .replace('num_instances: 2', 'num_instances: 1\n  oauth2_clients: [{ name: client }]')
      .replace(/respond .*/, 'file_server {\n              root /run/secrets\n            }');
    await apply(file('client.yml', text));
    const found = (name: string) =>
      until(`${name} to be served`, 120, async () => {
        const page = await browser().open(`https://client.${DOMAIN}/client.client-${name}`);
        return page.status === 200 && page.text;
      });
    const answer = await fetch(`${outside.issuer}/token`, {
      method: 'POST',
      body: new URLSearchParams({ grant_type: 'client_credentials' }),
      headers: { authorization: `Basic ${btoa(`${await found('id')}:${await found('secret')}`)}` },
      dispatcher: new Agent({ connect: { ca: outside.authority } }),
    });
    assert.equal(answer.status, 200);
  });

  test('handbook is served only to signed-in users of the allowed domain', async () => {
    await example('handbook');
    const alice = browser();
    await shows('handbook', /^For alice@example\.test only$/, alice);
    const stranger = await browser().request(`https://handbook.${DOMAIN}/`);
    assert.equal(stranger.status, 302);
    assert.ok(stranger.headers.location?.startsWith(`${outside.issuer}/auth?`), stranger.headers.location);
    outside.switchToForeignUser();
    const mallory = await until('the provider to switch users', 10, async () => {
      const page = await openService('handbook');
      return page.status !== 200 && page;
    });
    assert.deepEqual([mallory.status, /For /.test(mallory.text)], [403, false]);
    assert.equal((await openService('handbook', alice)).status, 200);
  });
});
