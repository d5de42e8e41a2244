/** Tests the kubelet's ECR credential provider, started as the kubelet starts it. */
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { AssumeRoleCommand } from '@aws-sdk/client-sts';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { ACCOUNT, REGION, TRUSTS_ACCOUNT } from '../sandbox/aws-proxy-fixture.ts';

const HOST = `${ACCOUNT}.dkr.ecr.${REGION}.amazonaws.com`;
const PROGRAM = join(import.meta.dirname, '../../agents/ecr-credentials.ts');
const API = { apiVersion: 'credentialprovider.kubelet.k8s.io/v1', kind: 'CredentialProviderRequest' };

suite('ECR credential provider', () => {
  let cloud: Cloud;
  before(async () => {
    cloud = await startCloud();
  });
  after(() => cloud.stop());

  /** Runs the provider with the credentials of a new role that allows `actions`. */
  async function runProvider(role: string, actions: readonly string[], image: string) {
    const { iam, sts } = cloud.clients;
    await iam.send(new CreateRoleCommand({ RoleName: role, AssumeRolePolicyDocument: TRUSTS_ACCOUNT }));
    const Statement = [{ Effect: 'Allow', Action: actions, Resource: ['*'] }];
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
    await iam.send(new PutRolePolicyCommand({ RoleName: role, PolicyName: 'own', PolicyDocument }));
    const RoleArn = `arn:aws:iam::${ACCOUNT}:role/${role}`;
    const { Credentials } = await sts.send(new AssumeRoleCommand({ RoleArn, RoleSessionName: 'i-1' }));
    const child = spawn(process.execPath, [PROGRAM], {
      env: {
        AWS_ENDPOINT_URL: cloud.front.url,
        AWS_ACCESS_KEY_ID: Credentials?.AccessKeyId,
        AWS_SECRET_ACCESS_KEY: Credentials?.SecretAccessKey,
        AWS_SESSION_TOKEN: Credentials?.SessionToken,
      },
    });
    child.stdin.end(JSON.stringify({ ...API, image }));
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    return { stdout, stderr };
  }

  test('returns registry credentials if the role allows it', async () => {
    const { stdout, stderr } = await runProvider(
      'pulls',
      ['ecr:GetAuthorizationToken'],
      `${HOST}/team/app:1`,
    );
    assert.equal(stderr, '');
    const { apiVersion, kind, cacheKeyType, auth } = JSON.parse(stdout);
    assert.deepEqual(
      [apiVersion, kind, cacheKeyType],
      [API.apiVersion, 'CredentialProviderResponse', 'Registry'],
    );
    assert.equal(auth[HOST].username, 'AWS');
    assert.match(auth[HOST].password, /\S/);
  });

  test('reports ECR’s error if the role does not allow it, and rejects other registries', async () => {
    const refused = await runProvider('none', ['s3:GetObject'], `${HOST}/team/app:1`);
    assert.deepEqual([refused.stdout, /ecr:GetAuthorizationToken/.test(refused.stderr)], ['', true]);
    const other = await runProvider('other', ['ecr:GetAuthorizationToken'], 'registry.example.com/app:1');
    assert.match(other.stderr, /"registry\.example\.com\/app:1": expected an ECR image/);
  });
});
