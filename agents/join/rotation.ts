/** A machine's part of `pki rotate`. The `pki` worker puts an order next to the machine's certificates. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE } from '../../domain/durations.ts';
import type { MachineCertificates } from '../../domain/machine-config.ts';
import { authorityProfile, SERVICE_ACCOUNT_KEY, SERVICES_AUTHORITY } from '../../domain/pki/authorities.ts';
import type { RotationOrder } from '../../domain/pki/rotation.ts';
import {
  idsOfCertificatesNotYetIssued,
  isStillNeeded,
  readCertificates,
  type MissingCertificate,
} from '../host/certificates.ts';
import { ensureKey, generateKey } from '../host/key-pairs.ts';
import {
  installCertificates,
  installServiceAccountKey,
  requestCertificates,
  ROTATION_STEP_PATH,
} from './certificates.ts';
import { joinZone, type JoinedMachine } from './join.ts';
import type { JoinDependencies } from './machine.ts';
import { installRotatedSecretsKeys } from './secrets-encryption.ts';
import { unitsToRestartOnRotation } from './units.ts';

/** Time between two checks for an order, in poll intervals. It is shorter while the next phase may follow. */
const POLLS = { idle: 15, busy: 2 } as const;
const BUSY_MS = 15 * MINUTE;

/** Joins the zone, and then carries out each rotation order. The join that follows an order reports it as done. */
export async function joinAndFollowRotations(machine: JoinDependencies): Promise<never> {
  for (let busyUntil = 0; ; busyUntil = Date.now() + BUSY_MS) {
    const joined = await joinZone(machine);
    // An outage of the zone store must not report a serving machine as failed.
    const check = () => findNewOrder(machine, joined).catch(() => undefined);
    let found = await check();
    for (; found === undefined; found = await check()) {
      await sleep(machine.pollMs * (Date.now() < busyUntil ? POLLS.busy : POLLS.idle));
      await machine.report.retryUpload();
    }
    await applyOrder(machine, joined, found);
  }
}

export interface OrderedCertificates extends MachineCertificates {
  readonly rotation: RotationOrder;
}

export async function findNewOrder(
  { files }: Pick<JoinDependencies, 'files'>,
  { store }: JoinedMachine,
): Promise<OrderedCertificates | undefined> {
  const document = await readCertificates(store);
  const rotation = document?.rotation;
  const isNew = rotation !== undefined && rotation.step !== files.read(ROTATION_STEP_PATH);
  return document && isNew ? { ...document, rotation } : undefined;
}

/** The step is recorded last, so after a crash the machine carries out the whole order again. */
export async function applyOrder(
  machine: JoinDependencies,
  joined: JoinedMachine,
  ordered: OrderedCertificates,
): Promise<void> {
  const { files, report, systemd } = machine;
  const { step, targets, newKeys } = ordered.rotation;
  await report.enter('keys');
  const wanted: MissingCertificate[] = [];
  for (const profile of joined.profiles.filter((one) => isStillNeeded(files, one))) {
    // A new key stays in memory until it is signed, so the units keep a matching pair meanwhile.
    const keyPem = await (newKeys ? generateKey() : ensureKey(files, profile.path, profile.owner));
    wanted.push({ profile, keyPem });
  }
  const isSigned = idsOfCertificatesNotYetIssued(ordered, wanted).length === 0;
  const document = isSigned ? ordered : await requestCertificates(machine, joined.store, wanted);
  install(machine, joined, document, wanted, targets);
  await report.enter('units');
  const units = unitsToRestartOnRotation(joined.config, targets);
  // A restart would stop both at once. Without etcd, the API server fails its last requests and is slow to exit.
  if (units.includes('etcd.service')) await systemd.stop(['kube-apiserver.service']);
  if (units.length > 0) await systemd.restart(units, { wait: true });
  files.write({ path: ROTATION_STEP_PATH, text: step });
}

function install(
  { files }: JoinDependencies,
  { config }: JoinedMachine,
  document: MachineCertificates,
  pairs: readonly MissingCertificate[],
  targets: readonly string[],
): void {
  for (const { profile, keyPem } of pairs)
    files.write({ path: `${profile.path}.key`, text: keyPem, mode: 0o600, owner: profile.owner });
  installCertificates(files, config.domain, document, pairs);
  const services = document.authorities[SERVICES_AUTHORITY];
  if (services !== undefined)
    files.write({ path: authorityProfile(SERVICES_AUTHORITY, config.domain).path, text: services });
  const apiServerKey = pairs.find(({ profile }) => profile.id === SERVICE_ACCOUNT_KEY.sealedFor)?.keyPem;
  if (apiServerKey === undefined) return;
  if (targets.includes('service-account')) installServiceAccountKey(files, document, apiServerKey);
  if (targets.includes('secrets-encryption')) installRotatedSecretsKeys(files, document, apiServerKey);
}
