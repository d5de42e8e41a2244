import { stat } from 'node:fs/promises';
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { validateDocument } from '../input/validate-all.ts';
import { parse } from '../../domain/input/parse.ts';
import { imageName } from '../../domain/services/spec/attributes.ts';
import { assertDockerOptionsTranslate } from '../../domain/services/spec/docker-options.ts';
import { machineNameWarnings } from '../../domain/services/spec/machine-names.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { servicesSchema, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { normalizeCommandLines } from '../../domain/services/spec/written-command-lines.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import { nearestWord } from '../../domain/text/spelling.ts';
import { readUserFile, readYamlFile, type UserDocument, readPastLimit } from '../input/yaml-file.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { serviceContainersOf } from '../../domain/services/kubernetes/shape.ts';
import { kubernetesObjectsIn, readKubernetesManifests } from '../kubernetes-manifests/files.ts';
import { holdsKubernetesObjects } from '../applications/read.ts';
import { resolveManifestPaths, servicesInManifests, type ManifestOptions } from '../applications/services.ts';
import { MAX_RENDERED_RESOURCES_BYTES } from '../../domain/zone/kubernetes/initial-resources.ts';

/**
 * Reads `services.yml`, or a file or folder of Kubernetes manifests. `-` is the standard input.
 *
 * @throws {InvalidInput} naming file, path, value and what was expected
 */
export const readServices = async (
  file: UserDocument,
  options: ManifestOptions = {},
): Promise<ServicesSpec> => (await openServices(file)).read(options);

export interface OpenedServices {
  /** False for a services file, even if it names manifests. */
  readonly holdsManifests: boolean;
  /** Can be called again, also for the standard input. */
  readonly read: (options: ManifestOptions) => Promise<ServicesSpec>;
}

export async function openServices(file: UserDocument): Promise<OpenedServices> {
  // An inline document may be planned by a Temporal worker, whose files it must not name.
  if (typeof file !== 'string')
    return {
      holdsManifests: false,
      read: async () =>
        servicesFromDocument(await readYamlFile(file, 'the services', servicesSchema), file.name),
    };
  const isFolder = await stat(file).then(
    (found) => found.isDirectory(),
    () => false,
  );
  if (isFolder)
    return {
      holdsManifests: true,
      read: async (options) => servicesFromDocument(await servicesInFolder(file, options), file),
    };
  const name = inputName(file);
  const bytes = await readServicesInput(file);
  return {
    holdsManifests: holdsKubernetesObjects(bytes),
    read: async (options) => servicesFromDocument(await servicesWrittenIn(bytes, name, options), name),
  };
}

/** Names a path, or `-`, in messages. */
export const inputName = (file: string): string => (file === '-' ? 'the standard input' : file);

/** Reads a file that may hold Kubernetes manifests, which have a higher size limit than other files. */
export const readServicesInput = (file: string, what = 'the services'): Promise<Uint8Array> =>
  file === '-'
    ? readPastLimit(process.stdin, MAX_RENDERED_RESOURCES_BYTES)
    : readUserFile(file, what, MAX_RENDERED_RESOURCES_BYTES);

/** Parses a folder of Kubernetes manifests, for `servicesFromDocument`. */
export const servicesInFolder = async (folder: string, options: ManifestOptions = {}): Promise<unknown> =>
  servicesInManifests(await readKubernetesManifests(folder, '.'), folder, options);

/** Parses a services file or Kubernetes manifests, for `servicesFromDocument`. */
export async function servicesWrittenIn(
  bytes: Uint8Array,
  file: string,
  options: ManifestOptions = {},
): Promise<unknown> {
  if (holdsKubernetesObjects(bytes))
    return servicesInManifests(kubernetesObjectsIn(bytes, file), file, options);
  const written = parseYaml(bytes, file, servicesSchema);
  await resolveManifestPaths(written, file, options);
  return written;
}

/** Validates a services file that `parseYaml` has read with `servicesSchema`. @throws {InvalidInput} */
export async function servicesFromDocument(written: unknown, path: string): Promise<ServicesSpec> {
  const { issues, notes } = normalizeCommandLines(written);
  // Plans and records index plain objects by service name, where "constructor" would find the inherited function.
  if (Object.hasOwn(written ?? {}, 'constructor'))
    issues.push({
      path: 'constructor',
      value: 'constructor',
      expected: 'another name for the service: this one is reserved',
    });
  const [services] = await validateDocument(path, written, [
    () => parse(servicesSchema, written, path),
    () => assertDockerOptionsTranslate(written, path),
    () => {
      if (issues.length > 0) throw new InvalidInput(path, issues);
    },
  ]);
  for (const note of [...notes, ...machineNameWarnings(Object.keys(services))])
    printWarning(`warning: ${printableMessage(`${path}: ${note}`)}`);
  return services;
}

/**
 * Returns the service's spec with its container images replaced.
 *
 * @param images each `<container>=<image>`, or just `<image>` for a single-container service
 * @throws {InvalidInput} for an unknown container or a malformed image name
 */
export function withContainerImages(
  service: string,
  spec: ServiceSpec,
  images: readonly string[],
): ServiceSpec {
  const names = serviceContainersOf(spec).map(({ name }) => name);
  const pod = spec.from?.template.spec;
  const initNames = pod?.initContainers?.map(({ name }) => name) ?? [];
  const chosen = new Map(
    images.map((given) =>
      parseImageOption(service, given.includes('=') ? [...names, ...initNames] : names, given),
    ),
  );
  const changed = <T extends { name: string; image: string }>(all: readonly T[]): T[] =>
    all.map((one) => ({ ...one, image: chosen.get(one.name) ?? one.image }));
  if (!spec.from || !pod) return { ...spec, containers: changed(spec.containers) };
  const containers = {
    containers: changed(pod.containers),
    ...(pod.initContainers && { initContainers: changed(pod.initContainers) }),
  };
  return {
    ...spec,
    from: { ...spec.from, template: { ...spec.from.template, spec: { ...pod, ...containers } } },
  };
}

function parseImageOption(
  service: string,
  names: readonly string[],
  given: string,
): [container: string, image: string] {
  const [first = '', second] = given.split('=', 2);
  const [container, image] = second === undefined ? [names[0] ?? '', first] : [first, second];
  const refuse = (value: string, expected: string): InvalidInput =>
    new InvalidInput(`the image of "${service}"`, [{ path: '--image', value, expected }]);
  if (second === undefined && names.length !== 1)
    throw refuse(given, `<container>=<image>, where <container> is one of ${names.join(', ')}`);
  if (!names.includes(container)) {
    const nearest = nearestWord(container, names);
    throw refuse(
      container,
      nearest === undefined ? `a container: ${names.join(', ')}` : `did you mean "${nearest}"?`,
    );
  }
  const read = imageName.safeParse(image);
  if (!read.success) throw refuse(image, read.error.issues[0]?.message ?? 'the name of a container image');
  return [container, read.data];
}
