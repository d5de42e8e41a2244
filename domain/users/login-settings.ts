/** The settings from which `context login --bucket` writes a user's context. The zone proxy publishes them. None is secret. */
import { z } from 'zod';
import type { ContextFile } from '../context.ts';
import { withoutCredentials } from '../text/url-credentials.ts';

export const LOGIN_SETTINGS_KEY = 'control-plane/login.json';

export const loginSettingsSchema = z.object({
  format: z.literal(1),
  temporal: z.object({ address: z.string(), namespace: z.string(), ui: z.string().optional() }),
  /** `authority` is the proxy's CA certificate in PEM format, unless a public CA issues its certificate. */
  zoneProxy: z.object({
    address: z.string(),
    authority: z.string().optional(),
    checkReachability: z.boolean().optional(),
  }),
  aws: z.object({ region: z.string(), permissionsBoundary: z.string().optional() }),
  // These are copied into the context, whose schema validates them.
  store: z.looseObject({}),
  environment: z.looseObject({ name: z.string() }),
  sourceImage: z.unknown().optional(),
  dns: z.unknown().optional(),
  payloadEncryption: z.unknown().optional(),
});
export type LoginSettings = z.output<typeof loginSettingsSchema>;

/** @param address the address of the listener for users */
export function loginSettingsOf(
  { temporal, aws, store, environment, sourceImage, dns, payloadEncryption }: ContextFile,
  address: string,
  zoneProxy: LoginSettings['zoneProxy'],
): LoginSettings {
  return {
    format: 1,
    temporal: { address, namespace: temporal.namespace, ui: temporal.ui && withoutCredentials(temporal.ui) },
    zoneProxy,
    aws: { region: aws.region, permissionsBoundary: aws.permissionsBoundary },
    store,
    environment,
    sourceImage,
    dns,
    payloadEncryption,
  };
}
