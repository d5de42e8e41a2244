/**
 * Rewords texts that users read but that cannot change at their source. Notes, difference lines and
 * the effects of a label change are part of hashed plans, which released clients must still be able to approve. The
 * zone watch compares its reasons with its memo during replay.
 */

const REWORDINGS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // Reasons that the ZoneWatch workflow reports
  [/^its machines cannot be looked at: /, "cannot check the zone's machines: "],
  [/^nobody in the zone answers: /, "the zone's Temporal worker is not responding: "],
  [/^("zonewright node replace") gives (\S+) another machine$/, '$2 has no instance; run $1'],
  [
    /^a machine that runs is replaced by the word of two witnesses$/,
    'a running machine is replaced only if two sources report it as unresponsive',
  ],
  [
    /^no API server is reached, so it may only be cut off$/,
    'no API server is reachable, so the cause may be a network partition',
  ],
];

/** Returns the user-facing wording of a text from a hashed plan or the ZoneWatch workflow. Others are unchanged. */
export function rewordForDisplay(text: string): string {
  const rewording = REWORDINGS.find(([pattern]) => pattern.test(text));
  return rewording === undefined ? text : text.replace(...rewording);
}
