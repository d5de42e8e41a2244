/** Networks that restrict DNS. `system/aws-guide` has the ordinary case, with a real resolver's cache. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { closestDomainWithNameServers } from '../../connections/state/dns.ts';

const DOMAIN = 'prod.example.com';
const SERVERS = { 'example.com': ['ns.example.com'], [DOMAIN]: ['ns-1.awsdns-01.org'] };
const EMPTY = { answers: [], authority: [] };

async function lookUp(askAuthority) {
  const asked = [];
  const resolve = async (name) => (asked.push(name), SERVERS[name] ?? []);
  const { name } = await closestDomainWithNameServers(
    { resolve, askAuthority },
    DOMAIN,
    new AbortController().signal,
  );
  return { name, askedResolver: asked.includes(DOMAIN) };
}

test('the resolver does not hear of a domain that its parent lacks', async () => {
  assert.deepEqual(await lookUp(async () => ({ ...EMPTY, isAuthoritative: true })), {
    name: 'example.com',
    askedResolver: false,
  });
});

test("the resolver decides if the network blocks the parent's servers, or answers in their place", async () => {
  for (const network of [() => Promise.reject(new Error('no name server responded')), async () => EMPTY])
    assert.deepEqual(await lookUp(network), { name: DOMAIN, askedResolver: true });
});
