/** Arguments, variables, mount paths and secrets arrive byte for byte in a real pod, and secrets in a real unit. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { inside, type Machine } from '../system/machines.ts';
import { good, root, until } from '../system/cli.ts';
import { sharedZone, ZONE } from './shared-zone.ts';

const TEXTS = [
  'pa$$word $$$',
  '$(V0) $(ZONEWRIGHT_SERVICE) $(',
  '5$€',
  `%i 100% "a" 'b' \\n \\`,
  ' two\r\nlines\n',
  '',
];
const SECRET = '\uFEFF$$ $(V0) %i "\\" \0 é\r\n\n';
const FOLDER = '/tmp/a $$ %i "é"';

/** Each container copies its arguments and environment to a shared folder. `$$` is the shell's process id. */
const copy = (name: string): string =>
  `cat /proc/$$/cmdline > /dev/shm/${name}.args; cat /proc/$$/environ > /dev/shm/${name}.env; trap exit TERM`;
const SERVE = `${copy('list')}; cat /run/secrets/awkward > /dev/shm/secret; cat /proc/mounts > /dev/shm/mounts; httpd -f -p 8080 -h /dev/shm & wait`;
const WAIT = `${copy('line')}; sleep 3600 & wait`;

const SERVICES = `
mirror:
  num_instances: 1
  min_available: 0
  drain_seconds: 1
  secrets: [awkward]
  public_endpoints: [{ name: mirror, port: 8080, scheme: http }]
  containers:
    - name: list
      image: zonewright.dev/busybox:1
      port: 8080
      args: ${JSON.stringify(['sh', '-c', SERVE, ...TEXTS])}
      environment:
        UMASK: 0022
${TEXTS.map((text, index) => `        V${index}: ${JSON.stringify(text)}`).join('\n')}
      volumes:
        /usr/share: ${JSON.stringify(`${FOLDER}:ro`)}
    - name: line
      image: zonewright.dev/busybox:1
      args: |
        sh -c '${WAIT}' \\
          --match "^\\d+\\.log$" "Bob's shop"
${readFileSync(join(root, 'examples/services/unit.yml'), 'utf8')}  secrets: [awkward]
`;

suite('values of services', { timeout: 1_800_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'zonewright-values-'));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const apply = (text: string, ...more: string[]) =>
    good('service', 'apply', file('services.yml', text), '--zone', ZONE, '--yes', '--soak', '1s', ...more);
  let machines: Map<string, Machine>;

  before(async () => {
    machines = await sharedZone();
    await good('secret', 'set', 'awkward', '--file', file('secret', SECRET));
    await apply(SERVICES, '--on-failure', 'roll-back');
  });
  after(async () => {
    await apply('{}\n', '--prune');
    await good('secret', 'rm', 'awkward', '--yes');
    rmSync(folder, { recursive: true, force: true });
  });

  async function served(name: string): Promise<string> {
    let text = '';
    await until(`the pod to serve ${name}`, 60, async () => {
      const answer = await fetch(`http://${machines.get('border-0')!.publicIp}/mirror/${name}`);
      // text() would drop the byte order mark.
      text = Buffer.from(await answer.arrayBuffer()).toString();
      return answer.ok && text !== '';
    });
    return text;
  }
  const entries = async (name: string): Promise<string[]> => (await served(name)).split('\0').slice(0, -1);

  test('arguments arrive unchanged, from a list and from a command line', async () => {
    assert.deepEqual((await entries('list.args')).slice(2), [SERVE, ...TEXTS]);
    assert.deepEqual((await entries('line.args')).slice(2), [WAIT, '--match', '^\\d+\\.log$', "Bob's shop"]);
  });

  test('environment variables arrive unchanged', async () => {
    const variables = (await entries('list.env')).filter((entry) => /^(UMASK|V\d)=/.test(entry)).toSorted();
    assert.deepEqual(variables, ['UMASK=0022', ...TEXTS.map((text, index) => `V${index}=${text}`)]);
  });

  test('a path with special characters is mounted read-only', async () => {
    const mounts = (await served('mounts')).split('\n').map((line) => line.split(' '));
    const [, , , options] = mounts.find(([, path]) => path?.replaceAll('\\040', ' ') === FOLDER) ?? [];
    assert.match(options ?? 'not mounted', /^ro\b/);
  });

  test('a secret arrives unchanged in a container and in a unit', async () => {
    assert.equal(await served('secret'), SECRET);
    const unit = "$(systemctl show --property MainPID --value 'hello@*')";
    const read = `nsenter --mount --target ${unit} base64 /run/secrets/awkward`;
    const encoded = await inside(machines.get('worker-0')!, 'sh', '-c', read);
    assert.equal(Buffer.from(encoded, 'base64').toString(), SECRET);
  });
});
