/** Sends requests to a service of the account, as a visitor from the internet would. */
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { startHttpLoadGenerator } from '../../../sandbox/load/load.ts';
import { cleanUps } from '../account.ts';
import { state, trustedCas } from './account.ts';

export const REQUESTS_PER_SECOND = 10;

export async function startLoad(host) {
  const resolver = new Resolver();
  resolver.setServers([state.addresses.resolver]);
  const [address] = await resolver.resolve4(host);
  const lookup = (_name, { all }, done) =>
    all ? done(null, [{ address, family: 4 }]) : done(null, address, 4);
  const load = startHttpLoadGenerator({
    url: `https://${host}/`,
    ca: readFileSync(trustedCas, 'utf8'),
    lookup,
    rate: REQUESTS_PER_SECOND,
    keepAlive: true,
  });
  cleanUps.push(() => load.stop());
  return load;
}
