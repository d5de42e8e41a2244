/** Tests wildcard certificates: lego solves Pebble's DNS-01 challenge in the sandbox's Route 53. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { CreateHostedZoneCommand, ListResourceRecordSetsCommand } from '@aws-sdk/client-route-53';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import { generateAcmeAccountKey, orderCertificate } from '../../agents/https/lego.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { renderNameServerFiles } from '../../sandbox/dns/zone-file.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { ADMIN, REGION, startAwsProxy } from '../sandbox/aws-proxy-fixture.ts';
import { createServerKeyPair, TestAcme } from './acme-fixture.ts';
import { DOMAIN, machineConfig, makeRoot } from './machine-fixture.ts';
import { ROUTE53_HOST, startRoute53Proxy } from './route53-proxy.ts';
import { deadlineMs } from '../waiting.ts';

test(
  'a wildcard certificate is issued and the challenge record is removed',
  { timeout: deadlineMs(180) },
  async (t) => {
    const { files, remove } = makeRoot(machineConfig('border'));
    t.after(() => remove());
    const front = await startAwsProxy();
    t.after(() => front[Symbol.asyncDispose]());
    const create = new CreateHostedZoneCommand({ Name: DOMAIN, CallerReference: DOMAIN });
    const { HostedZone: { Id = '' } = {} } = await front.route53.send(create);
    const { store } = front.front.route53;
    const serve = () => {
      const served = renderNameServerFiles(
        { zones: [...store.zones.values()], sets: [], domains: [], choose: ([only]) => only! },
        '',
      );
      writeFileSync(files.at('/served'), served.get(`${Id.split('/').at(-1)}.zone`) ?? '');
    };
    serve();
    front.front.route53.onChange(serve);
    const names = (port: number) =>
      `${DOMAIN}:${port} {\n bind 127.0.0.1\n file ${files.at('/served')} ${DOMAIN} {\n reload 100ms\n }\n}\n`;
    const acme = await TestAcme.start({ files, httpPort: await findFreeLocalPort(), seconds: 6_000, names });
    t.after(() => acme.stop());

    const authority = await createSelfSignedCa(authorityProfile('services', DOMAIN), 10);
    files.write({ path: '/roots.pem', text: authority.certificatePem });
    const proxy = await startRoute53Proxy(
      front.url,
      await createServerKeyPair(files, authority, [ROUTE53_HOST]),
    );
    t.after(() => proxy.close());
    const env = {
      HTTPS_PROXY: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      AWS_CA_BUNDLE: files.at('/roots.pem'),
      // Otherwise lego searches for the hosted zone through public DNS.
      AWS_HOSTED_ZONE_ID: Id.split('/').at(-1) ?? '',
      AWS_ACCESS_KEY_ID: ADMIN.accessKeyId,
      AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey,
    };
    Object.assign(process.env, env);
    t.after(() => {
      for (const name of Object.keys(env)) delete process.env[name];
    });

    const pem = await orderCertificate({
      host: `*.${DOMAIN}`,
      challenge: 'dns',
      region: REGION,
      contact: 'ops@example.test',
      directory: acme.directory,
      authority: acme.authority,
      accountKey: generateAcmeAccountKey(),
      program: await obtainToolByName('lego'),
      signal: new AbortController().signal,
    });
    assert.equal(new X509Certificate(pem).subjectAltName, `DNS:*.${DOMAIN}`);
    const list = new ListResourceRecordSetsCommand({ HostedZoneId: Id });
    const { ResourceRecordSets = [] } = await front.route53.send(list);
    assert.ok(ResourceRecordSets.length === 2 && ResourceRecordSets.every(({ Type }) => Type !== 'TXT'));
    const asked = (await front.get('calls')) as readonly { readonly action: string }[];
    assert.ok(
      asked.some(({ action }) => action === 'GetChange'),
      'lego waits until the change has propagated',
    );
  },
);
