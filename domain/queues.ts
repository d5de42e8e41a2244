/** The Temporal task queues. Activities are split by the permissions that they need. */
export const TASK_QUEUES = {
  workflows: 'zonewright',
  aws: 'zonewright-aws',
  pki: 'zonewright-pki',
  /** A separate queue, so that acquiring a zone lock never waits behind polling activities. */
  keeper: 'zonewright-keeper',
} as const;
export const zoneQueue = (zone: string): string => `zonewright-zone-${zone}`;
