/** How a workflow gives the border of a hardened zone a cluster-admin certificate. */
import { ApplicationFailure } from '@temporalio/common';
import assert from 'node:assert/strict';
import {
  ADMIN_CERTIFICATE_NEEDED,
  type InputWithAdminCertificates,
} from '../../../domain/zone/kubernetes/border-rights.ts';
import { serializeServicesSpec } from '../../../domain/services/spec/spec.ts';
import { DEFAULT_REPLY, fails, inSequence } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import type { Run } from './run.ts';
import { activeZone } from './zones.ts';
import { deployment, read } from '../../services/manifest-fixtures.ts';
import { withSent } from './running-services.ts';

function askForCertificate(): never {
  throw ApplicationFailure.nonRetryable('it needs a certificate', ADMIN_CERTIFICATE_NEEDED);
}

/** A border's reply to an activity, if it can use only this certificate. */
const needs = (certificate: string) => (input: object) =>
  (input as InputWithAdminCertificates).adminCertificates?.includes(certificate)
    ? DEFAULT_REPLY
    : askForCertificate();

const calls =
  (...expected: string[]) =>
  ({ cloud }: Run): void =>
    assert.deepEqual(
      cloud.calls.filter((call) => /^(border\.|objects\.(plan|restore))/.test(call)),
      expected,
    );

const GRANT = 'border.grantAdmin';
const twoGrants = inSequence(['first'], ['second']);

decisionTable(
  { type: 'RestoreObjects', world: activeZone(), input: { backup: 'nightly', namespace: 'shop' } },
  [
    {
      when: 'the border is cluster-admin, and gets no certificate',
      then: 'done',
      check: calls('objects.plan', 'objects.plan', 'objects.restore'),
    },
    {
      when: 'the border asks for a certificate, which later activities reuse',
      answers: { [GRANT]: twoGrants, 'objects.plan': needs('first'), 'objects.restore': needs('first') },
      then: 'done',
      check: calls('objects.plan', GRANT, 'objects.plan', 'objects.plan', 'objects.restore'),
    },
    {
      when: 'the certificate is too old for a later activity',
      answers: { [GRANT]: twoGrants, 'objects.plan': needs('first'), 'objects.restore': needs('second') },
      then: 'done',
      check: calls(
        'objects.plan',
        GRANT,
        'objects.plan',
        'objects.plan',
        'objects.restore',
        GRANT,
        'objects.restore',
      ),
    },
    {
      when: 'the border cannot use a new certificate',
      answers: { 'objects.plan': askForCertificate },
      then: 'GateFailed',
      check: calls('objects.plan', GRANT, 'objects.plan'),
    },
    {
      when: 'the CA cannot be opened',
      answers: { 'objects.plan': askForCertificate, [GRANT]: fails('CloudRefused') },
      then: 'CloudRefused',
      check: calls('objects.plan', GRANT),
    },
    {
      when: 'a border asks for a certificate in another activity, and gets none',
      answers: {
        'objects.plan': { overwritten: { count: 1, first: [] } },
        'etcd.snapshot': askForCertificate,
      },
      input: { onFailure: 'roll-back' },
      then: 'GateFailed',
      check: ({ cloud }) => assert.ok(cloud.calls.includes('etcd.snapshot') && !cloud.calls.includes(GRANT)),
    },
  ],
);

const services = await read([deployment('web')]);
const hardened = {
  [GRANT]: ['first'],
  ...Object.fromEntries(
    [
      'application.plan',
      'application.start',
      'application.settle',
      'application-release.create',
      'application-release.delete',
    ].map((name) => [name, needs('first')]),
  ),
};

decisionTable(
  {
    type: 'ApplyServices',
    world: withSent(activeZone(), services),
    input: { services: serializeServicesSpec(services).digest },
  },
  [
    {
      when: 'manifests are released in a hardened zone',
      answers: hardened,
      then: 'done',
      left: ['services/web/definition'],
    },
    {
      when: 'that release is aborted, and its undo needs the certificate',
      answers: hardened,
      aborted: 'application.ready',
      then: 'Aborted',
      message: /its objects were put back/,
    },
  ],
);
