/** `--map-registry`: renames the container images of a backup, because an ECR image's name contains its region. */
import { z } from 'zod';

const PREFIX = '[a-z0-9][a-z0-9.-]*(:\\d+)?(/[a-z0-9][a-z0-9._-]*)*/?';

/** The entries apply one after the other, so a second recovery can append its entries to those of the first. */
export const registryMapSchema = z.array(
  z
    .string()
    .regex(
      new RegExp(`^${PREFIX}=${PREFIX}$`),
      'FROM=TO, two registries or repository prefixes, e.g. "old.example.com=new.example.com/copies"',
    ),
);
export type RegistryMap = readonly string[];

export function mapImage(image: string, map: RegistryMap): string {
  return map.reduce((name, entry) => {
    const [from = '', to = ''] = entry.split('=').map((prefix) => prefix.replace(/\/$/, ''));
    const rest = name.slice(from.length);
    // A prefix ends before a path segment, tag or digest, but not before a registry's port.
    return name.startsWith(from) && /^($|\/|[:@][^/]*$)/.test(rest) ? to + rest : name;
  }, image);
}

/** The fields that name images: in containers, in image volumes, and by convention in custom resources. */
const IMAGE_FIELDS = new Set(['image', 'images', 'imageName', 'reference', 'repository']);

/** Maps the image fields at any depth. */
export function mapImageFields<T>(value: T, map: RegistryMap, field = ''): T {
  if (typeof value === 'string') return (IMAGE_FIELDS.has(field) ? mapImage(value, map) : value) as T;
  if (Array.isArray(value)) return value.map((one: unknown) => mapImageFields(one, map, field)) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]): [string, unknown] => [key, mapImageFields(one, map, key)]),
  ) as T;
}

/** Maps the images in a Kubernetes object's `spec`. The data of ConfigMaps and Secrets stays as it is. */
export const mapImagesOfObject = <T extends object>(object: T, map: RegistryMap | undefined): T =>
  map && 'spec' in object ? { ...object, spec: mapImageFields(object.spec, map) } : object;
