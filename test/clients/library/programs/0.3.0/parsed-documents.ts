/** A program that changes parsed files before it plans them, and reads them back from an input. */
import type { OperationInputs } from 'zonewright';

declare const parsedZoneFile: Record<string, unknown>;
declare const parsedServicesFile: Readonly<Record<string, unknown>>;

export const secondZone: OperationInputs['CreateZone'] = { spec: { ...parsedZoneFile, zone: 2 } };
export const withoutWorkers: OperationInputs['UpdateZone'] = { spec: { ...parsedZoneFile, workers: [] } };
export const apply: OperationInputs['ApplyServices'] = {
  zone: 'zone02',
  services: { ...parsedServicesFile, web: parsedServicesFile['api'] },
};

export const valueOf = (key: string): unknown => secondZone.spec?.[key];
export const zoneFile: Record<string, unknown> | undefined = secondZone.spec;
export const services: Record<string, unknown> | undefined = apply.services;
