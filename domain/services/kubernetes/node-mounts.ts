/**
 * The credentials and secrets that pods mount from their node. Before a pod starts, the node's agent fills one
 * directory for each uid that its containers run as.
 */
import { InvalidInput } from '../../errors.ts';
import {
  CREDENTIALS_ANNOTATION,
  CREDENTIALS_MOUNT_PATH,
  credentialsFolder,
  credentialsFolderForUid,
  type Credential,
  type CredentialsAnnotation,
} from '../spec/credentials.ts';
import { serviceAndOAuth2Secrets } from '../spec/oauth2.ts';
import {
  SECRETS_ANNOTATION,
  SECRETS_MOUNT_PATH,
  secretsFolder,
  type Secret,
  type SecretsAnnotation,
} from '../spec/secrets.ts';
import type { ServiceSpec } from '../spec/service.ts';
import type { ServicePodSettings } from './shape.ts';

interface NodeFolder {
  readonly name: string;
  /** The path on the node. */
  readonly folder: string;
  /** The mount point in containers. */
  readonly target: string;
  /** The pod annotation that tells the node's agent which files to put in the directory. */
  readonly annotation: readonly [name: string, wanted: CredentialsAnnotation | SecretsAnnotation];
  /** Files that are also mounted at a path of their own. */
  readonly files?: readonly { readonly subPath: string; readonly mountPath: string }[];
}

/** The pod's annotations, volumes and mounts for credentials and secrets. They are empty if the service has none. */
export function credentialAndSecretMounts(
  service: string,
  {
    credentials = [],
    secrets = [],
    containers,
  }: Pick<ServicePodSettings, 'credentials' | 'secrets' | 'containers'>,
) {
  const users = [...new Set(containers.map(({ user }) => user))].toSorted((a, b) => a - b);
  const folders = [
    ...(credentials.length === 0 ? [] : [credentialsMount(service, credentials, users)]),
    ...(secrets.length === 0 ? [] : [secretsMount(service, secrets, users)]),
  ];
  const annotations = folders.map(
    ({ annotation: [name, wanted] }) => [name, JSON.stringify(wanted)] as const,
  );
  return {
    metadata: folders.length === 0 ? {} : { annotations: Object.fromEntries(annotations) },
    volumes: folders.flatMap(({ name, folder }) =>
      users.map((user) => ({
        name: `${name}-${user}`,
        // The agent creates the directory once all files are ready. Until then the kubelet does not start the pod.
        hostPath: { path: credentialsFolderForUid(folder, user), type: 'Directory' },
      })),
    ),
    mountsOf: (user: number) =>
      folders.flatMap(({ name, target, files = [] }) =>
        [{ mountPath: target }, ...files].map((at) => ({ name: `${name}-${user}`, ...at, readOnly: true })),
      ),
  };
}

const credentialsMount = (
  service: string,
  credentials: readonly Credential[],
  users: number[],
): NodeFolder => ({
  name: 'credentials',
  folder: credentialsFolder(service, credentials),
  target: CREDENTIALS_MOUNT_PATH,
  annotation: [CREDENTIALS_ANNOTATION, { service, credentials: [...credentials], users }],
});

function secretsMount(service: string, secrets: readonly Secret[], users: number[]): NodeFolder {
  const wanted = secrets.map(({ name, version = '', mode }) => ({ name, version, mode }));
  return {
    name: 'secrets',
    folder: secretsFolder(service, wanted),
    target: SECRETS_MOUNT_PATH,
    annotation: [SECRETS_ANNOTATION, { service, secrets: wanted, users }],
    files: secrets.flatMap(({ name: subPath, path: mountPath }) =>
      mountPath === undefined ? [] : [{ subPath, mountPath }],
    ),
  };
}

/** True if a service's pods wait for credentials or secrets from their node. */
export const needsCredentialOrSecretMounts = (
  spec: Pick<ServiceSpec, 'service_credentials' | 'secrets' | 'oauth2_clients'>,
): boolean => spec.service_credentials.length + serviceAndOAuth2Secrets(spec).length > 0;

/** Throws `InvalidInput` if a service has `service_credentials`. Call it for a zone that has no CA to sign them. */
export function assertNoServiceCredentials(
  zone: string,
  service: string,
  { service_credentials: all }: ServiceSpec,
): void {
  if (all.length === 0) return;
  const path = `${service}.service_credentials`;
  const expected = `no service credentials: an earlier zonewright version created zone "${zone}" without the CA that signs them. Create a new zone for "${service}", or remove "service_credentials"`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: all.map(({ name }) => name), expected }]);
}
