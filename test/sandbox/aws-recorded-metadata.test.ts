/**
 * The expected answers were recorded on AWS by the project radkawar/stackd, in its folder `testdata/aws/ec2`.
 * The product's own readers run against the same service, on loopback.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { EC2 } from '@aws-sdk/client-ec2';
import { IAM } from '@aws-sdk/client-iam';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { readMachineMetadata, readUserData } from '../../agents/host/metadata.ts';
import { pythonProgram } from '../../machine/python.ts';
import { metadataListener } from '../../sandbox/machines/metadata/metadata.ts';
import { SessionTokens } from '../../sandbox/machines/metadata/tokens.ts';
import {
  ADMIN,
  clientSettings,
  QUICK,
  startAwsProxy,
  TRUSTS_ACCOUNT,
  TRUSTS_ACCOUNT_AND_EC2,
} from './aws-proxy-fixture.ts';

const TOKEN = 'x-aws-ec2-metadata-token';
const TTL = 'x-aws-ec2-metadata-token-ttl-seconds';
const names = { RoleName: 'machine', InstanceProfileName: 'machine' };
const CREDENTIALS = '/latest/meta-data/iam/security-credentials/machine';

let front, iam, instance, server, url, session;
/** The answers that the next requests for credentials get in place of the role's own. */
const nextCredentials = [];

before(async () => {
  front = await startAwsProxy({ ...QUICK, delays: { ...QUICK.delays, iamMs: 0 } });
  const ec2 = new EC2(clientSettings(front, ADMIN));
  iam = new IAM(clientSettings(front, ADMIN));
  await iam.createRole({ RoleName: 'machine', AssumeRolePolicyDocument: TRUSTS_ACCOUNT_AND_EC2 });
  await iam.createInstanceProfile(names);
  await iam.addRoleToInstanceProfile(names);
  const { VpcId } = (await ec2.createVpc({ CidrBlock: '10.1.0.0/24' })).Vpc;
  await ec2.associateVpcCidrBlock({ VpcId, CidrBlock: '10.2.0.0/24' });
  const { SubnetId } = (await ec2.createSubnet({ VpcId, CidrBlock: '10.1.0.0/26' })).Subnet;
  const launch = {
    ImageId: front.sourceImageId,
    SubnetId,
    MinCount: 1,
    MaxCount: 1,
    IamInstanceProfile: { Name: 'machine' },
    UserData: btoa('#cloud-config\n'),
    MetadataOptions: { InstanceMetadataTags: 'enabled' },
  };
  [instance] = (await ec2.runInstances(launch)).Instances;
  const { metadata } = front.front;
  const facts = await metadata.facts(VpcId, instance.PrivateIpAddress);
  const source = {
    facts: async () => facts,
    credentials: async (id) =>
      nextCredentials.length > 0 ? nextCredentials.shift() : metadata.credentials(id),
  };
  server = createServer(metadataListener(VpcId, source, new SessionTokens())).listen(0, '127.0.0.1');
  await once(server, 'listening');
  url = `http://127.0.0.1:${server.address().port}`;
  process.env.AWS_EC2_METADATA_SERVICE_ENDPOINT = url;
  session = { [TOKEN]: (await send('PUT', '/latest/api/token', { [TTL]: '21600' })).body };
});
after(async () => {
  server.closeAllConnections();
  server.close();
  await front[Symbol.asyncDispose]();
});

async function send(method, path, headers = session) {
  const response = await fetch(url + path, { method, headers });
  return { status: response.status, ...Object.fromEntries(response.headers), body: await response.text() };
}
const get = (path) => send('GET', path);
const entries = async (path) => (await get(path)).body.split('\n');
const refusal = (status) => ({
  status,
  'content-type': 'text/plain',
  'content-length': '0',
  server: 'EC2ws',
});

test('a request without a valid token gets an empty 401, whatever its path or method', async () => {
  for (const path of ['/', '/latest/user-data', '/2009-04-04/meta-data/', '/0000-00-00/'])
    assert.partialDeepStrictEqual(await send('GET', path, {}), refusal(401), path);
  assert.partialDeepStrictEqual(await send('GET', '/latest/', { [TOKEN]: 'forged' }), refusal(401));
  assert.partialDeepStrictEqual(await send('PUT', '/latest/user-data', {}), refusal(401));
});

test('a token needs a valid lifetime and a request that no proxy has forwarded', async () => {
  const put = (headers, path = '/latest/api/token') => send('PUT', path, { [TTL]: '1', ...headers });
  assert.partialDeepStrictEqual(await put({}), { status: 200, 'content-length': '56' });
  assert.equal((await put({}, '/latest/api/token/')).status, 200);
  for (const seconds of ['-1', '21601', 'invalid'])
    assert.partialDeepStrictEqual(await put({ [TTL]: seconds }), refusal(400), seconds);
  assert.partialDeepStrictEqual(await put({ 'x-forwarded-for': '192.0.2.1' }), refusal(403));
  assert.partialDeepStrictEqual(await put(session, '/2021-03-23/api/token'), refusal(403));
});

test('where a recording contradicts the documentation, the documentation holds', async () => {
  // Recorded: 200, with a token that has already expired.
  assert.equal((await send('PUT', '/latest/api/token', { [TTL]: '0' })).status, 400);
  // Recorded: 401, if the request has no token.
  assert.equal((await send('PUT', '/2021-03-23/api/token', { [TTL]: '60' })).status, 403);
});

test('metadata is read-only, and HEAD has the length of GET', async () => {
  const path = '/latest/meta-data/instance-id';
  for (const method of ['POST', 'DELETE'])
    assert.partialDeepStrictEqual(await send(method, path), refusal(403), method);
  const length = String(instance.InstanceId.length);
  assert.partialDeepStrictEqual(await send('HEAD', path), {
    status: 200,
    'content-length': length,
    body: '',
  });
});

test('a value is plain text without a final newline, user data is binary, and a 404 is HTML', async () => {
  for (const path of ['/meta-data/instance-id', '/meta-data/instance-id/', '//meta-data/%69nstance-id?x=1'])
    assert.partialDeepStrictEqual(await get(`/latest${path}`), {
      'content-type': 'text/plain',
      body: instance.InstanceId,
    });
  assert.equal((await get('/2009-04-04/user-data'))['content-type'], 'application/octet-stream');
  // This instance has no public address, no interruption notice and no tag.
  for (const path of ['public-ipv4', 'spot/instance-action', 'tags/', 'tags/instance']) {
    const found = await get(`/latest/meta-data/${path}`);
    assert.partialDeepStrictEqual(found, { status: 404, 'content-type': 'text/html' }, path);
    assert.match(found.body, /<title>404 - Not Found<\/title>/);
  }
});

test('each version that cloud-init tries has only the categories of its time', async () => {
  const added = async (version) => {
    const paths = ['iam/', 'mac', 'network/', 'services/', 'instance-life-cycle', 'placement/region'];
    const found = await Promise.all(paths.map((path) => get(`/${version}/meta-data/${path}`)));
    return found.filter(({ status }) => status === 200).length;
  };
  const versions = ['2009-04-04', '2016-09-02', '2018-09-24', '2021-03-23'];
  assert.deepEqual(await Promise.all(versions.map(added)), [0, 4, 4, 6]);
  for (const version of versions)
    assert.deepEqual(await entries(`/${version}/`), ['dynamic', 'meta-data', 'user-data']);
  assert.deepEqual(await entries('/2009-04-04/meta-data/placement/'), ['availability-zone']);
  assert.equal((await get('/2021-03-24/meta-data/instance-id')).status, 404);
});

// cloud-init reads everything that is listed, and discards all of it after one error.
test('every listed entry can be read, including the root device', async () => {
  const crawl = async (path) => {
    const { status, body } = await get(path);
    assert.equal(status, 200, path);
    if (path.endsWith('/')) for (const name of body.split('\n')) await crawl(path + name);
  };
  for (const version of ['2009-04-04', '2021-03-23']) await crawl(`/${version}/meta-data/`);
  const device = async (name) => (await get(`/latest/meta-data/block-device-mapping/${name}`)).body;
  assert.match(await device('root'), /^\/dev\/\w+$/);
  assert.equal(`/dev/${await device('ami')}`, await device('root'));
});

test('a role that does not trust EC2 has an error document in place of credentials, with status 200', async (t) => {
  const trust = (PolicyDocument) => iam.updateAssumeRolePolicy({ RoleName: 'machine', PolicyDocument });
  assert.partialDeepStrictEqual(JSON.parse((await get(CREDENTIALS)).body), { Code: 'Success' });
  await trust(TRUSTS_ACCOUNT);
  t.after(() => trust(TRUSTS_ACCOUNT_AND_EC2));
  const { status, body } = await get(CREDENTIALS);
  assert.deepEqual([status, Object.keys(JSON.parse(body))], [200, ['Code', 'Message', 'LastUpdated']]);
  assert.equal(JSON.parse(body).Code, 'AssumeRoleUnauthorizedAccess');
  assert.deepEqual(await entries('/latest/meta-data/iam/'), ['info', 'security-credentials/']);
});

test('the agents read their instance, every CIDR block of its VPC and its user data', async () => {
  assert.deepEqual(await readMachineMetadata({ region: 'unused', role: 'director' }), {
    instanceId: instance.InstanceId,
    instanceType: instance.InstanceType,
    privateIp: instance.PrivateIpAddress,
    publicIp: undefined,
    availabilityZone: instance.Placement.AvailabilityZone,
    region: front.front.world.region,
    vpcCidrs: ['10.1.0.0/24', '10.2.0.0/24'],
  });
  assert.equal(await readUserData(), '#cloud-config\n');
});

test('the AWS SDK rejects the error document, and then gets the credentials', async (t) => {
  const original = process.env;
  t.after(() => void (process.env = original));
  process.env = { AWS_EC2_METADATA_SERVICE_ENDPOINT: url };
  const provider = defaultProvider({ filepath: '/dev/null', configFilepath: '/dev/null', timeout: 30_000 });
  nextCredentials.push(undefined);
  await assert.rejects(provider(), { name: 'CredentialsProviderError' });
  assert.equal((await provider()).accessKeyId, JSON.parse((await get(CREDENTIALS)).body).AccessKeyId);
});

test('the Python of a bake reports the error document, and then gets the credentials', async () => {
  nextCredentials.push(undefined);
  const program = `${pythonProgram('store')}
time.sleep = lambda seconds: None
store = Store("bucket", "eu-west-1")
print(retried(5, lambda: store._credentials()["AccessKeyId"]))`;
  const env = { PATH: process.env.PATH, AWS_EC2_METADATA_SERVICE_ENDPOINT: url };
  const { stdout } = await promisify(execFile)('python3', ['-c', program], { env });
  assert.match(stdout, /^will try again in 1s: .*EC2 cannot assume the role machine\b.*\nASIA\w+\n$/);
});
