/** What a new project will cost on AWS. */
import { controlPlaneCosts } from '../../domain/control-plane/costs.ts';
import {
  costsText,
  dollars,
  monthlyCosts,
  type Costs,
  type PriceList,
  hasTotal,
} from '../../domain/costs.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYaml } from '../../domain/input/yaml.ts';
import { zoneSpecSchema } from '../../domain/zone/spec/spec.ts';
import { planZoneOffline } from '../../planning/zones/offline-plan.ts';
import type { ProjectSettings } from './settings.ts';
import { renderZoneFile } from './templates.ts';

function zoneCosts(settings: ProjectSettings, prices: PriceList): Costs {
  const name = 'the new zone file';
  const spec = parse(zoneSpecSchema, parseYaml(renderZoneFile(settings), name, zoneSpecSchema), name);
  return monthlyCosts(planZoneOffline(spec).steps, settings.region, prices);
}

/** For example `about $83 a month: the zone $61, the control plane $22`. */
export function estimateText(settings: ProjectSettings, prices: PriceList): string {
  const zone = zoneCosts(settings, prices);
  if (!hasTotal(zone)) return costsText(zone);
  if (settings.selfHosted)
    return `about ${dollars(zone.monthly)} a month for the zone${exclusions([zone])}, plus your machine for "serve"`;
  const controlPlane = controlPlaneCosts(settings.region, prices, undefined, settings.publicDomain);
  // Round first, so that the printed parts add up to the printed total.
  const forZone = Math.round(zone.monthly);
  const forControlPlane = Math.round(controlPlane.monthly ?? 0);
  const parts = `the zone ${dollars(forZone)}, the control plane ${dollars(forControlPlane)}`;
  return `about ${dollars(forZone + forControlPlane)} a month: ${parts}${exclusions([zone, controlPlane])}`;
}

function exclusions(costs: readonly Costs[]): string {
  const unpriced = [...new Set(costs.flatMap((one) => one.unpriced))];
  return unpriced.length === 0 ? '' : ` (no price for ${unpriced.join(', ')})`;
}
