/** Publishes the settings from which `context login --bucket` writes a user's context. */
import type { S3Client } from '@aws-sdk/client-s3';
import { borderTemporalEndpoint } from '../../../connections/contexts.ts';
import { readObjectText, writeObjectText } from '../../../connections/zone-store.ts';
import type { ContextFile } from '../../../domain/context.ts';
import { certificatesOfBundle } from '../../../domain/pki/keyset.ts';
import { LOGIN_SETTINGS_KEY, loginSettingsOf } from '../../../domain/users/login-settings.ts';

/** Returns a task that writes the settings once, and again when the proxy's CA certificate changes. */
export function loginSettingsPublisher(s3: S3Client, context: ContextFile): () => Promise<void> {
  const { zoneProxy, store } = context;
  let published = '';
  return async () => {
    if (zoneProxy?.users === undefined) return;
    const { address, authority: pem } = borderTemporalEndpoint(context);
    // A PEM file can hold a private key too.
    const authority = pem?.includes('PRIVATE KEY') ? certificatesOfBundle(pem).join('\n') : pem;
    const { users, checkReachability } = zoneProxy;
    const text = JSON.stringify(
      loginSettingsOf(context, users.address, { address, authority, checkReachability }),
    );
    if (text === published) return;
    if (text !== (await readObjectText({ s3 }, store.bucket, LOGIN_SETTINGS_KEY)))
      await writeObjectText({ s3 }, store.bucket, LOGIN_SETTINGS_KEY, text);
    published = text;
  };
}
