/**
 * Rewords texts that users read but that cannot change at their source. Notes, difference lines and
 * the effects of a label change are part of hashed plans, which released clients must still be able to approve. The
 * zone watch compares its reasons with its memo during replay.
 */

const REWORDINGS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // Rewordings of the notes (warnings) that `service plan` prints about a services.yml file
  [
    /^(\S+: port \d+) is not among the border's publicPorts, so nobody outside reaches it$/,
    '$1 is not reachable from outside the zone: it is not in "border.publicPorts"',
  ],
  [
    /^(\S+: public endpoint "\S+") is https, by default or as it says, and is not published: .*$/,
    '$1 is not published: its scheme is https (the default), but the zone file has no "https"; set "scheme: http" to publish it without TLS',
  ],
  [
    /^(\S+: image "\S+") has neither tag nor digest: nodes may run different ones$/,
    '$1 has neither tag nor digest, so nodes may run different versions of it',
  ],
  [
    /^(\S+: memory "\S+" is less than 1Mi), in which no container starts: .*$/,
    '$1, too little to start a container; a number without a suffix means bytes',
  ],
  // Difference lines of service plans. Values are JSON, so only a "nothing" outside quotes means an absent value.
  [/^([^"]+): nothing → /, '$1: (not set) → '],
  [/ → nothing$/, ' → (not set)'],
  // Effects of a label change on a service
  [
    /^may run here from its next change on, as group ("\S+") does$/,
    'can be placed on this node at its next roll, because the node joins group $1',
  ],
  [
    /^runs here until its next change, which moves it within ("\S+")$/,
    'stays on this node until its next roll, which moves it to another node of group $1',
  ],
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
