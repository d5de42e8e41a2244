/** The names of the Temporal search attributes. Their values must never contain secrets. */
export const SEARCH_ATTRIBUTES = {
  zone: 'ZonewrightZone',
  state: 'ZonewrightState',
  operation: 'ZonewrightOperation',
  actor: 'ZonewrightActor',
} as const;
