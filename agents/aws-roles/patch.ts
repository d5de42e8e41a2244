/** Gives a pod the token and the variables that AWS SDKs look for, under the names that EKS uses. */
import { STS_AUDIENCE } from '../../domain/aws/token-issuer.ts';
import { AWS_ANNOTATION_PREFIX, AWS_TOKEN_VOLUME } from '../../domain/machines/aws-roles.ts';

const FOLDER = '/var/run/secrets/eks.amazonaws.com/serviceaccount';
/** Kubernetes sets the minimum token lifetime, and a hardened zone sets the maximum. */
const LIFETIME_SECONDS = { least: 600, most: 86_400 };

export interface Annotated {
  readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> };
}

/** A ConfigMap or Secret whose keys become variables. */
export interface EnvSource {
  readonly prefix?: string;
  readonly configMapRef?: { readonly name: string; readonly optional?: boolean };
  readonly secretRef?: { readonly name: string; readonly optional?: boolean };
}

/** The keys of each source that has been read. Any other source may have any key. */
export type KeysOfSources = ReadonlyMap<EnvSource, readonly string[]>;

const REGION_VARIABLES = ['AWS_REGION', 'AWS_DEFAULT_REGION'];

interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string }[];
  readonly envFrom?: readonly EnvSource[];
  readonly volumeMounts?: readonly { readonly mountPath: string }[];
}

export interface Pod extends Annotated {
  readonly spec: {
    readonly serviceAccountName?: string;
    readonly volumes?: readonly { readonly name: string }[];
    readonly initContainers?: readonly Container[];
    readonly containers?: readonly Container[];
  };
}

const annotation = ({ metadata }: Annotated, name: string): string | undefined =>
  metadata?.annotations?.[AWS_ANNOTATION_PREFIX + name];

/** The sources whose keys the patch depends on. */
export const envSourcesOf = ({ spec }: Pod, account: Annotated): EnvSource[] =>
  annotation(account, 'role-arn')
    ? [...(spec.initContainers ?? []), ...(spec.containers ?? [])].flatMap(({ envFrom = [] }) => envFrom)
    : [];

/** Returns a JSON patch. It keeps what the pod sets itself, so it is empty for a pod that has been patched. */
export function awsRolePatch(
  pod: Pod,
  account: Annotated,
  region: string,
  keys: KeysOfSources = new Map(),
): object[] {
  const role = annotation(account, 'role-arn');
  if (!role) return [];
  const skipped = (annotation(pod, 'skip-containers') ?? '').split(',').map((name) => name.trim());
  const { volumes = [] } = pod.spec;
  const hasVolume = volumes.some(({ name }) => name === AWS_TOKEN_VOLUME);
  return [
    ...append('/spec/volumes', volumes, hasVolume ? [] : [tokenVolume(pod, account)]),
    ...(['initContainers', 'containers'] as const).flatMap((list) =>
      (pod.spec[list] ?? []).flatMap((container, at) =>
        skipped.includes(container.name)
          ? []
          : containerPatch(
              `/spec/${list}/${at}`,
              container,
              role,
              getsRegionFromSource(container, keys) ? undefined : region,
            ),
      ),
    ),
  ];
}

/** Variables in `env` override those of `envFrom`, so the patch must leave out a region that a source has. */
const getsRegionFromSource = ({ envFrom = [] }: Container, keys: KeysOfSources): boolean =>
  envFrom.some(
    (source) =>
      keys.get(source)?.some((key) => REGION_VARIABLES.includes((source.prefix ?? '') + key)) ?? true,
  );

function tokenVolume(pod: Pod, account: Annotated): object {
  const { least, most } = LIFETIME_SECONDS;
  const asked = Number(annotation(pod, 'token-expiration') ?? annotation(account, 'token-expiration'));
  const serviceAccountToken = {
    path: 'token',
    audience: annotation(account, 'audience') ?? STS_AUDIENCE,
    expirationSeconds: Number.isInteger(asked) ? Math.min(most, Math.max(least, asked)) : most,
  };
  return { name: AWS_TOKEN_VOLUME, projected: { sources: [{ serviceAccountToken }] } };
}

function containerPatch(
  path: string,
  { env = [], volumeMounts = [] }: Container,
  role: string,
  region: string | undefined,
): object[] {
  const variables = [
    { AWS_ROLE_ARN: role },
    { AWS_WEB_IDENTITY_TOKEN_FILE: `${FOLDER}/token` },
    Object.fromEntries(region === undefined ? [] : REGION_VARIABLES.map((name) => [name, region])),
    { AWS_STS_REGIONAL_ENDPOINTS: 'regional' },
  ]
    .filter((group) => !env.some(({ name }) => Object.hasOwn(group, name)))
    .flatMap((group) => Object.entries(group).map(([name, value]) => ({ name, value })));
  const isMounted = volumeMounts.some(({ mountPath }) => mountPath === FOLDER);
  const mounts = isMounted ? [] : [{ name: AWS_TOKEN_VOLUME, mountPath: FOLDER, readOnly: true }];
  return [...append(`${path}/env`, env, variables), ...append(`${path}/volumeMounts`, volumeMounts, mounts)];
}

const append = (path: string, list: readonly object[], more: readonly object[]): object[] =>
  more.length === 0 ? [] : [{ op: 'add', path, value: [...list, ...more] }];
