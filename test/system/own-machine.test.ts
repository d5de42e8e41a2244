/**
 * Follows docs/control-plane/own-machine.md in an empty sandbox account: every `$` line of the page runs in a shell, in order, and what the
 * page asks for in prose is done at its place. Only addresses and names differ, and `--yes` stands in for the terminal's question.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { adminArn } from '../../sandbox/aws/iam/identity.ts';
import { TEMPORAL_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { SANDBOX_ENVIRONMENT } from '../../sandbox/settings.ts';
import { freeAddresses } from '../free-addresses.ts';
import { until } from '../waiting.ts';
import { cleanUps, computerOf, DOMAIN, sandboxCall, setInYaml, state } from './empty-account.ts';
import { readGuide } from './guide.ts';
import { startAcmeFor } from './sandbox-https.ts';

const ASKS = /^zonewright (aws setup|zone create|service apply)/;

const { folder, contextFile, start, run: shell, useSandbox } = computerOf('alice');
const addresses = await freeAddresses(['temporal', 'health', 'metrics', 'workerMetrics']);
let server, https;

const commands = readGuide('control-plane/own-machine.md', {
  'eu-central-1': state.region,
  'prod.example.com': DOMAIN,
  'zones.example.com:7234': `${TEMPORAL_SERVICE_ADDRESS}:7233`,
});

/** Step 6 has the user name who may connect from where. The rest points at the sandbox, or at free ports. */
async function completeProject() {
  useSandbox();
  setInYaml(contextFile, {
    'temporal.address': addresses.temporal,
    'zoneProxy.listen': state.zoneProxy,
    // This computer has no route to the address at which the sandbox's machines reach it.
    'zoneProxy.checkReachability': false,
    people: { alice: { aws: adminArn(state.accountId), may: 'cluster-admin' } },
  });
  setInYaml(join(folder, 'zone.yaml'), { 'border.sshFrom': [SANDBOX_ENVIRONMENT.hostRange] });
  https = await startAcmeFor(join(folder, 'zone.yaml'), state);
  cleanUps.push(() => https.stop());
}

/** Pastes the printed settings into the context, and delegates the domain in its parent. */
async function followSetup(printed) {
  assert.match(printed, /\bNS\b/);
  const [settings = assert.fail(printed)] = /^aws:\n(?: .*\n)+/m.exec(printed) ?? [];
  for (const [key, value] of Object.entries(parse(settings).aws))
    setInYaml(contextFile, { [`aws.${key}`]: value });
  await sandboxCall('domains', { domain: DOMAIN });
}

async function follow(command) {
  if (command === 'zonewright serve') {
    const { health, metrics, workerMetrics } = addresses;
    server = start(`${command} --health ${health} --metrics ${metrics} --worker-metrics ${workerMetrics}`);
    return server.prints(/^Serving context "prod"/m);
  }
  if (command.startsWith('curl ')) return https.curl(command.split(' ')[1]);
  const printed = await shell(ASKS.test(command) ? `${command} --yes` : command);
  if (command.startsWith('zonewright init ')) await completeProject();
  if (command === 'zonewright aws setup') await followSetup(printed);
  return printed;
}

test('the commands of the page lead from an empty account to a service that answers', async (t) => {
  const printed = new Map<string, string>();
  for (const { command } of commands) {
    t.diagnostic(command);
    printed.set(command, await follow(command));
  }
  const outputOf = (words: string): string =>
    [...printed].find(([command]) => command.includes(words))?.[1] ?? '';
  assert.match(outputOf('curl '), /^Hello from /);
  assert.equal(outputOf('kubectl get nodes').match(/ Ready /g)?.length, 2);
  assert.match(outputOf('journalctl'), /kubelet/);
  assert.match(await shell('zonewright aws setup --yes'), /Account \d+ is already set up/);

  // The zone's border must reconnect to a control plane that was killed.
  await server.kill('SIGKILL');
  await follow('zonewright serve');
  await until('the border to answer', 120, async () =>
    /hello/.test(await shell('zonewright service show zone01 hello')),
  );
  await until(
    'a healthy control plane',
    60,
    async () => (await fetch(`http://${addresses.health}/healthz`)).ok,
  );
  await shell('zonewright zone destroy zone01 --yes');
});
