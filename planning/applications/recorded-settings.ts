/** Kubernetes manifests that are applied alone keep what a services file has set. */
import { parse } from '../../domain/input/parse.ts';
import { autoscalerOf, type ServiceDeployment } from '../../domain/services/spec/deployment.ts';
import type { ServiceSpec } from '../../domain/services/spec/service.ts';
import { servicesSchema, type ServicesSpec } from '../../domain/services/spec/spec.ts';
import { committedSpecOf, type ZoneState } from '../../domain/services/state/zone-state.ts';
import { hasNoDeployment } from '../../domain/services/spec/without-deployment.ts';

/** @throws {InvalidInput} if the manifests no longer fit those settings, for example because a published port is gone */
export function withRecordedSettings(
  services: ServicesSpec,
  zoneState: Pick<ZoneState, 'recorded'>,
  file: string,
): ServicesSpec {
  const kept = Object.entries(services).flatMap(([service, spec]) => {
    const before = committedSpecOf(zoneState, service);
    // The record of a service that ran as StatefulSets does not say whether a services file has named the manifests.
    const hasSettings = before?.from && (before.from.isInServicesFile || before.public_endpoints.length > 0);
    const isSameKind = hasNoDeployment(before) === hasNoDeployment(spec);
    return hasSettings && isSameKind && spec.from
      ? [[service, withSettingsOf(before, spec, spec.from)] as const]
      : [];
  });
  const what = `${file} with the settings of its services file (to change those, apply the services file)`;
  return { ...services, ...parse(servicesSchema, Object.fromEntries(kept), what) };
}

function withSettingsOf(before: ServiceSpec, spec: ServiceSpec, from: ServiceDeployment): ServiceSpec {
  const { application, isInServicesFile, overridesReplicas, replicas } = before.from ?? {};
  const keepsCount = !autoscalerOf(from) && (overridesReplicas || before.num_instances === 'all');
  // The limits of a service that runs as StatefulSets were copied from its Deployment.
  const { surge: _surge, max_unavailable: _unavailable, ...checks } = before.strategy ?? {};
  const ofFile = Object.fromEntries(
    Object.entries((application ? before.strategy : checks) ?? {}).filter(
      ([key]) => !before.from?.annotatedKeys?.includes(key),
    ),
  );
  const strategy = { ...spec.strategy, ...ofFile };
  const { annotatedKeys: written = [], ...deployment } = from;
  const annotatedKeys = written.filter((key) => !(key in ofFile));
  const { strategy: _strategy, ...settings } = before;
  return {
    ...settings,
    ...(Object.keys(strategy).length > 0 && { strategy }),
    num_instances: (keepsCount ? before : spec).num_instances,
    from: {
      ...deployment,
      ...(annotatedKeys.length > 0 && { annotatedKeys }),
      ...(isInServicesFile && { isInServicesFile }),
      ...(keepsCount && overridesReplicas && { overridesReplicas, replicas }),
    },
  };
}
