/** Runs the test OpenID provider with the options file given as argument. SIGUSR2 switches to a user of another domain. */
import { readFileSync } from 'node:fs';
import { type ProviderOptions, TestProvider } from '../activities/openid-provider.ts';

const options = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as ProviderOptions;
const provider = await TestProvider.start(options);
process.on('SIGUSR2', () => {
  provider.person = 'mallory@example.com';
  console.log('switched to mallory');
});
console.log(`serves ${provider.issuer}`);
