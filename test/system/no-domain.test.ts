/**
 * Follows docs/zones/no-domain.md with the installed package, in an empty sandbox account that enforces IAM and has no
 * hosted zone. Needs the npm registry.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { computerOf, ec2, sandboxCall, scratch, state } from './empty-account.ts';
import { readGuide, useInstalledPackage } from './guide.ts';

useInstalledPackage(scratch);
const alice = computerOf('alice');
let address;

test("four commands lead from an empty account to an answer from the border's address", async () => {
  const [init, up, create, apply, curl] = readGuide('zones/no-domain.md', {
    'eu-central-1': state.region,
  }).map(({ command }) => command);
  await alice.run(init);
  alice.useSandbox();
  alice.writeServerFiles();
  assert.deepEqual((await alice.json(`${up} --yes --files files`)).next, []);
  const created = await alice.run(`${create} --yes`);
  const applied = await alice.run(`${apply} --yes`);

  const { Addresses } = await ec2.describeAddresses({});
  address = Addresses.find(({ Tags = [] }) => Tags.some(({ Value }) => Value.endsWith('border-0'))).PublicIp;
  assert.match(
    await alice.run(`${curl.replace('203.0.113.7', address)} --noproxy '*' --max-time 20`),
    /^Hello from /,
  );
  assert.ok(created.includes(`borders ${address}`), created);
  assert.ok(applied.includes(`hello is at http://${address}/\n`), applied);
});

test('the account has nothing in Route 53', async () => {
  const kinds = (await sandboxCall('inventory')).map(({ kind }) => kind);
  assert.ok(kinds.includes('instance'));
  assert.deepEqual(
    kinds.filter((kind) => ['hosted-zone', 'delegation-set'].includes(kind)),
    [],
  );
});

for (const command of ['doctor zone.yaml', 'aws self-test --plan', 'zone health zone01', 'zone drift zone01'])
  test(`"${command}" finds no problem`, async () => void (await alice.run(`zonewright ${command}`)));

for (const command of ['zone show zone01', 'service show zone01 hello', 'zone destroy zone01 --plan'])
  test(`"${command}" prints the address, and no public name`, async () => {
    const printed = await alice.run(`zonewright ${command}`);
    assert.ok(printed.includes(address), printed);
    assert.doesNotMatch(printed, /(border|hello)\.zone01/);
  });

for (const command of ['zone promote zone01 --yes', 'zone delegation'])
  test(`"${command}" is refused with the reason`, async () => {
    assert.match(await alice.run(`zonewright ${command}`, 3), /has no public domain/);
  });

test('the zone is destroyed', async () => {
  assert.match(await alice.run('zonewright zone destroy zone01 --yes'), /nothing is left/);
});
