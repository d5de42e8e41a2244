import { createHmac } from 'node:crypto';
import { BUNDLES_FOLDER } from '../../domain/services/spec/deployment.ts';

/**
 * The key of a marker which shows that a bundle was uploaded for a zone. It cannot be computed from the bundle's
 * digest, so a user who lacks the manifests cannot have their Secrets delivered to another zone.
 */
export const bundleReceiptKey = (zone: string, text: string, folder: string = BUNDLES_FOLDER): string =>
  // The text must not be the HMAC's key: a long key is replaced by its SHA-256, which is the digest.
  `${folder}${createHmac('sha256', zone).update(text).digest('hex')}.receipt`;

/** The same for the rendered manifests of an add-on. */
export const resourcesReceiptKey = (zone: string, text: string): string =>
  bundleReceiptKey(zone, text, 'resources/');
