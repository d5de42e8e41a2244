/**
 * Refuses cryptographic operations with a key that is disabled or pending deletion, which the emulator allows.
 * https://docs.aws.amazon.com/kms/latest/developerguide/key-state.html
 */
import { KEY_ID_LENGTH } from '../iam/required-permissions.ts';
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

export interface DescribedKey {
  readonly KeyMetadata?: { readonly Arn: string; readonly KeyState: string };
}

/** The error that KMS gives for a key in this state, if any. */
export function keyStateError(key: DescribedKey['KeyMetadata']): AwsError | undefined {
  if (key?.KeyState === 'Disabled') return new AwsError('DisabledException', `${key.Arn} is disabled.`);
  if (key?.KeyState !== 'PendingDeletion') return undefined;
  return new AwsError('KMSInvalidStateException', `${key.Arn} is pending deletion.`);
}

export const kmsKeyStateEmulation = ({ emulator }: SimulatedAccount): AwsBehaviorMiddleware => ({
  name: 'states of KMS keys',
  actions: ['kms:Encrypt', 'kms:Decrypt', 'kms:GenerateDataKey'],
  async apply(call, next) {
    const input = JSON.parse(call.body.toString()) as { KeyId?: string; CiphertextBlob?: string };
    const KeyId =
      input.KeyId ?? Buffer.from(input.CiphertextBlob ?? '', 'base64').toString('latin1', 0, KEY_ID_LENGTH);
    // The call itself reports a key that does not exist.
    const { KeyMetadata: key } = await emulator
      .kms<DescribedKey>('DescribeKey', { KeyId }, call.region)
      .catch((): DescribedKey => ({}));
    const refusal = keyStateError(key);
    if (refusal !== undefined) throw refusal;
    return next(call);
  },
});
