/**
 * An empty account that is as much like AWS as the sandbox can make it. No context, variable or zone file names the
 * sandbox. docs/develop/sandbox.md lists the differences that remain.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { IAM } from '@aws-sdk/client-iam';
import { SlackStandIn } from '../../clients/slack/stand-in.ts';
import { until } from '../../waiting.ts';
import { InternetServices } from '../../zone/internet-services.ts';
import { cleanUps, openEmptyAccount, scratch } from '../account.ts';
import { RUNTIME_LIST, serveDownloads } from './downloads.ts';
import { ensureCa, serveHosts } from './hosts.ts';
import { openOffice } from './office.ts';
import {
  CA_FILE,
  IAM_LOG_FILE,
  OTHER_HOSTS,
  OWN_KERNEL_FILE,
  SANDBOX_HOME,
  SCALED_WAITS,
  SPEED,
} from './settings.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { prefetchRecipeTools } from '../../../clients/cli/shared/tools.ts';
import { BUILTIN_RECIPE } from '../../../domain/recipe.ts';
import { DEFAULT_KUBERNETES_VERSION } from '../../../domain/zone/spec/versions.ts';
import { fetchHttps } from '../../agents/acme-fixture.ts';

// The office cannot download or build tools.
await obtainToolByName('stock-root');
await obtainToolByName('temporal', { pinned: true });
await prefetchRecipeTools({
  recipeFolder: BUILTIN_RECIPE,
  spec: { kubernetes: { version: DEFAULT_KUBERNETES_VERSION } },
});

ensureCa();
for (const file of [OWN_KERNEL_FILE, IAM_LOG_FILE]) rmSync(file, { force: true });
const account = await openEmptyAccount(
  { home: SANDBOX_HOME, aws: 'hostile', speed: SPEED },
  join(import.meta.dirname, 'aws-process.ts'),
);
export const { state, connection, ec2, s3, sandboxCall, terminate, removeImages } = account;

function closedAtEnd(server) {
  cleanUps.push(() => server.close());
  return server;
}
const { computer } = state.addresses;
const acme = await InternetServices.start(scratch, {}, state);
cleanUps.push(() => acme.stop());
export const downloads = closedAtEnd(await serveDownloads(scratch, computer));
export const slack = closedAtEnd(await SlackStandIn.open(computer, `https://${OTHER_HOSTS.slack}`));
closedAtEnd(
  await serveHosts(scratch, state, {
    acme: new URL(acme.directory).host,
    slack: slack.address,
    downloads: downloads.address,
  }),
);
export const office = closedAtEnd(
  await openOffice(scratch, state, { [RUNTIME_LIST]: downloads.runtimeList }),
);

/** The CAs that the users' computers trust in place of the public ones. */
export const trustedCas = join(scratch, 'trusted.crt');
const acmeRoot = await until('the ACME root', 10, () => fetchHttps(acme.roots, acme.authority));
writeFileSync(trustedCas, readFileSync(CA_FILE, 'utf8') + acmeRoot);

const shell = office.wrap('office-shell', 'sh');
const PROXIES = Object.keys(process.env).filter((name) => /_proxy$/i.test(name));

export const computerOf = (user, credentials) =>
  account.computerOf(
    user,
    {
      ...credentials,
      ...SCALED_WAITS,
      ...Object.fromEntries(['AWS_ENDPOINT_URL', ...PROXIES].map((name) => [name, undefined])),
      NODE_EXTRA_CA_CERTS: trustedCas,
      CURL_CA_BUNDLE: trustedCas,
    },
    shell,
  );

export const ADMINISTRATOR_ROLE = 'OrganizationAccountAccessRole';

/** The role with which a new account of an organization comes, and a profile for it as AWS's guide writes it. */
async function createRoleProfile() {
  const policy = (statement) =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });
  const iam = new IAM(connection);
  const RoleName = ADMINISTRATOR_ROLE;
  const AssumeRolePolicyDocument = policy({ Principal: { AWS: state.accountId }, Action: 'sts:AssumeRole' });
  const { Role } = await iam.createRole({ RoleName, AssumeRolePolicyDocument });
  await iam.putRolePolicy({
    RoleName,
    PolicyName: 'all',
    PolicyDocument: policy({ Action: '*', Resource: '*' }),
  });
  mkdirSync(join(scratch, 'aws'));
  const config = join(scratch, 'aws/config');
  const credentials = join(scratch, 'aws/credentials');
  writeFileSync(config, `[profile prod]\nrole_arn = ${Role.Arn}\nsource_profile = default\n`);
  writeFileSync(
    credentials,
    `[default]\naws_access_key_id = ${state.accessKeyId}\naws_secret_access_key = ${state.secretAccessKey}\n`,
  );
  return { AWS_PROFILE: 'prod', AWS_CONFIG_FILE: config, AWS_SHARED_CREDENTIALS_FILE: credentials };
}

export const alice = computerOf('alice', await createRoleProfile());
