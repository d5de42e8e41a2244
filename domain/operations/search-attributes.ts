/** Names of the search attributes; they hold names only, never a secret. */
export const SEARCH_ATTRIBUTES = {
  zone: 'ZonewrightZone',
  state: 'ZonewrightState',
  operation: 'ZonewrightOperation',
  actor: 'ZonewrightActor',
} as const;
