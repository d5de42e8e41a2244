/**
 * Refuses cryptographic operations with a key that is disabled or pending deletion, which the emulator allows.
 * https://docs.aws.amazon.com/kms/latest/developerguide/key-state.html
 */
import { KEY_ID_LENGTH } from '../iam/required-permissions.ts';
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

interface DescribedKey {
  readonly KeyMetadata?: { readonly Arn: string; readonly KeyState: string };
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
    if (key?.KeyState === 'Disabled') throw new AwsError('DisabledException', `${key.Arn} is disabled.`);
    if (key?.KeyState === 'PendingDeletion')
      throw new AwsError('KMSInvalidStateException', `${key.Arn} is pending deletion.`);
    return next(call);
  },
});
