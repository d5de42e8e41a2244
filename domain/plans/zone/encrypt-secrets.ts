/**
 * Plans turning on the encryption of Secrets in an existing zone. No API server may write an encrypted Secret before
 * all can read it, so directors first get the key, and write with it only once none of them lacks it.
 */
import type { InputIssue } from '../../errors.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../pki/secrets-encryption.ts';
import type { PlannedStep } from '../../plan.ts';
import type { PlanOf } from '../../resources/index.ts';
import { initialZoneLayout } from '../../zone/layout/layout.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { resourceRefsByStep, type ManifestEntry, type ZoneManifest } from '../../zone/state/zone-manifest.ts';
import { certificateAuthorityStepId, certificateAuthoritySteps } from '../../zone/steps/access-steps.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';

/** What an update has to do, besides replacing directors, until no Secret is stored unencrypted. */
export interface SecretsEncryptionPlan {
  /** The step that creates the zone's key. Empty if an earlier update has created it. */
  readonly key: readonly PlannedStep[];
}

export const withEncryptSecrets = (spec: ZoneSpec, encryptSecrets: boolean | undefined): ZoneSpec =>
  encryptSecrets === undefined ? spec : { ...spec, kubernetes: { ...spec.kubernetes, encryptSecrets } };

export function encryptionTurnedOffIssues({ zone, spec }: ZoneManifest, wanted: ZoneSpec): InputIssue[] {
  if (spec.kubernetes.encryptSecrets !== true || wanted.kubernetes.encryptSecrets !== false) return [];
  const expected = `true: zone "${zone}" encrypts its Secrets, and that cannot be turned off`;
  return [{ path: 'kubernetes.encryptSecrets', value: false, expected }];
}

/** Returns `undefined` unless the new spec turns encryption on, or an earlier update did and has not finished. */
export function planSecretsEncryption(
  manifest: ZoneManifest,
  spec: ZoneSpec,
): SecretsEncryptionPlan | undefined {
  const { facts, made, secretsEncryption } = manifest;
  const isFinished = manifest.spec.kubernetes.encryptSecrets === true && secretsEncryption !== 'started';
  if (spec.kubernetes.encryptSecrets !== true || isFinished) return undefined;
  const step = certificateAuthorityStepId(SECRETS_ENCRYPTION_KEY.id);
  // Planning the directors refuses a manifest without facts.
  if (facts === undefined || resourceRefsByStep(made).has(step)) return { key: [] };
  const layout = initialZoneLayout(spec, facts);
  return { key: withZoneTags(layout, certificateAuthoritySteps(layout)).filter((one) => one.step === step) };
}

export interface DirectorWithCertificates {
  readonly machine: string;
  readonly plan: PlanOf<'machine-certificates'>;
}

/** The directors that can run an API server, which needs certificates. */
export const directorsWithCertificates = (made: readonly ManifestEntry[]): DirectorWithCertificates[] =>
  made.flatMap(({ step, plan }) => {
    const machine = /^machines\/(director-\d+)\/certificates$/.exec(step)?.[1];
    return machine === undefined ? [] : [{ machine, plan: plan as PlanOf<'machine-certificates'> }];
  });

/** The directors whose API servers cannot read an encrypted Secret. */
export const directorsWithoutSecretsKey = (made: readonly ManifestEntry[]): string[] =>
  directorsWithCertificates(made).flatMap(({ machine, plan }) => (plan.encryptSecrets ? [] : [machine]));

/** Whether a restore ends by encrypting the restored Secrets. That is needless in a zone that has always encrypted them. */
export function restoreEncryptsSecrets({ spec, secretsEncryption }: ZoneManifest): boolean {
  return spec.kubernetes.encryptSecrets === true && secretsEncryption !== undefined;
}

export const secretsEncryptionWarnings = ({ secretsEncryption }: ZoneManifest): string[] =>
  secretsEncryption === 'started'
    ? ['etcd and new backups may hold unencrypted Secrets; "zonewright zone update" finishes encrypting them']
    : [];
