/** The container images of a backup's services: mapping their registries, and what a plan says about them. */
import { parseEcrImageName } from '../aws/ecr.ts';
import type { ServiceSpec } from '../services/spec/service.ts';
import type { ServicesSpec } from '../services/spec/spec.ts';
import { podNeedsOf } from '../services/spec/zone-rules.ts';
import { mapImage, mapImageFields, type RegistryMap } from '../registry-map.ts';
import { serviceContainersOf } from '../services/kubernetes/shape.ts';

export function mapImagesOfServices(services: ServicesSpec, map: RegistryMap): ServicesSpec {
  if (map.length === 0) return services;
  return Object.fromEntries(
    Object.entries(services).map(([name, spec]) => [name, mapImagesOfService(spec, map)]),
  );
}

function mapImagesOfService(spec: ServiceSpec, map: RegistryMap): ServiceSpec {
  const { from, containers } = spec;
  if (from === undefined)
    return { ...spec, containers: containers.map((one) => ({ ...one, image: mapImage(one.image, map) })) };
  // The bundle is sealed and shared between zones, so the border maps its objects each time that it reads them.
  return {
    ...spec,
    from: { ...mapImageFields(from, map), mapRegistry: [...(from.mapRegistry ?? []), ...map] },
  };
}

function imagesOfService(spec: ServiceSpec): string[] {
  const { from } = spec;
  return from === undefined || from.hasNoDeployment
    ? serviceContainersOf(spec).map(({ image }) => image)
    : [...podNeedsOf(from.template.spec).images, ...from.objects.flatMap(({ pods }) => pods?.images ?? [])];
}

/** The lines of a plan that list the mapped images, and those that are in another region's ECR even so. */
export function imagePlanLines(services: ServicesSpec, map: RegistryMap, region: string): string[] {
  const images = [...new Set(Object.values(services).flatMap(imagesOfService))].toSorted();
  const mapped = images.filter((image) => mapImage(image, map) !== image);
  const unused = map.filter((entry) => images.every((image) => mapImage(image, [entry]) === image));
  const remote = images
    .flatMap((image) => parseEcrImageName(mapImage(image, map)) ?? [])
    .filter((ecr) => ecr.region !== region);
  return [
    ...mapped.map((image) => `  image     ${image} → ${mapImage(image, map)}`),
    ...unused.map((entry) => `  warning   --map-registry ${entry} matches no image of a service`),
    ...[...Map.groupBy(remote, ({ host }) => host)].flatMap(([host, group]) => [
      `  warning   these images are in another region's ECR; for replicas in ${region}, pass --map-registry ${host}=${host.replace(/(?<=\.ecr\.)[^.]+/, region)}`,
      ...group.map(({ repository }) => `            ${host}/${repository}`),
    ]),
  ];
}
