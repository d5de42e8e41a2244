/** What instances are given by their machine: a folder for each user, which it fills before anybody starts. */
import { InvalidInput } from '../../errors.ts';
import {
  CREDENTIALS_ANNOTATION,
  CREDENTIALS_TARGET,
  credentialsFolder,
  userFolder,
  type Credential,
  type WantedCredentials,
} from '../spec/credentials.ts';
import { allSecrets } from '../spec/oauth2.ts';
import {
  SECRETS_ANNOTATION,
  SECRETS_TARGET,
  secretsFolder,
  type Secret,
  type WantedSecrets,
} from '../spec/secrets.ts';
import type { ServiceSpec } from '../spec/service.ts';
import type { ServiceShape } from './shape.ts';

interface GivenFolder {
  readonly name: string;
  /** On the machine. */
  readonly folder: string;
  /** Where containers see it. */
  readonly target: string;
  /** By which the machine's agent knows what is to be there. */
  readonly annotation: readonly [name: string, wanted: WantedCredentials | WantedSecrets];
  /** Files of it that containers see elsewhere, too. */
  readonly files?: readonly { readonly subPath: string; readonly mountPath: string }[];
}

/** Parts of a pod; none for a service that needs nothing of its machine. */
export function givenByNode(
  service: string,
  {
    credentials = [],
    secrets = [],
    containers,
  }: Pick<ServiceShape, 'credentials' | 'secrets' | 'containers'>,
) {
  const users = [...new Set(containers.map(({ user }) => user))].toSorted((a, b) => a - b);
  const folders = [
    ...(credentials.length === 0 ? [] : [givenCredentials(service, credentials, users)]),
    ...(secrets.length === 0 ? [] : [givenSecrets(service, secrets, users)]),
  ];
  const annotations = folders.map(
    ({ annotation: [name, wanted] }) => [name, JSON.stringify(wanted)] as const,
  );
  return {
    metadata: folders.length === 0 ? {} : { annotations: Object.fromEntries(annotations) },
    volumes: folders.flatMap(({ name, folder }) =>
      users.map((user) => ({
        name: `${name}-${user}`,
        // The machine's agent makes it once all is there; until then the kubelet starts nobody.
        hostPath: { path: userFolder(folder, user), type: 'Directory' },
      })),
    ),
    mountsOf: (user: number) =>
      folders.flatMap(({ name, target, files = [] }) =>
        [{ mountPath: target }, ...files].map((at) => ({ name: `${name}-${user}`, ...at, readOnly: true })),
      ),
  };
}

const givenCredentials = (
  service: string,
  credentials: readonly Credential[],
  users: number[],
): GivenFolder => ({
  name: 'credentials',
  folder: credentialsFolder(service, credentials),
  target: CREDENTIALS_TARGET,
  annotation: [CREDENTIALS_ANNOTATION, { service, credentials: [...credentials], users }],
});

function givenSecrets(service: string, secrets: readonly Secret[], users: number[]): GivenFolder {
  const wanted = secrets.map(({ name, version = '', mode }) => ({ name, version, mode }));
  return {
    name: 'secrets',
    folder: secretsFolder(service, wanted),
    target: SECRETS_TARGET,
    annotation: [SECRETS_ANNOTATION, { service, secrets: wanted, users }],
    files: secrets.flatMap(({ name: subPath, path: mountPath }) =>
      mountPath === undefined ? [] : [{ subPath, mountPath }],
    ),
  };
}

/** Whether a service's instances wait for something that only their own node is given. */
export const needsItsNode = (
  spec: Pick<ServiceSpec, 'service_credentials' | 'secrets' | 'oauth2_clients'>,
): boolean => spec.service_credentials.length + allSecrets(spec).length > 0;

/** @throws {InvalidInput} for a service with credentials, in a zone that has no authority to sign them */
export function mustNeedNone(zone: string, service: string, { service_credentials: all }: ServiceSpec): void {
  if (all.length === 0) return;
  const path = `${service}.service_credentials`;
  const expected = `none in zone "${zone}": an earlier version made it, without the authority that signs them. Create a new zone for "${service}", or leave them out`;
  throw new InvalidInput(`service "${service}"`, [{ path, value: all.map(({ name }) => name), expected }]);
}
