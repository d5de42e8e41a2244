/**
 * Rewords texts that users read but that cannot change at their source. Step summaries are part of hashed plans, which
 * released clients must still be able to approve. The zone watch compares its reasons with its memo during replay.
 */

const REWORDINGS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // Step summaries
  [/^looking for the delegation set of the account$/, "finding or creating the account's delegation set"],
  [/^writing the names? (.+)$/, 'creating DNS records for $1'],
  [/^leading (director\.\S+) to (\S+)$/, 'pointing $1 at $2'],
  [/^naming (\S+) in the private hosted zone$/, 'creating private DNS records for $1'],
  [/^making the key of service accounts$/, 'creating the service account signing key'],
  [/^making the (\S+) authority$/, 'creating the $1 CA'],
  [/^giving the private subnets their way to S3$/, 'creating the S3 gateway endpoint'],
  [/^creating the volume of (etcd|data) of /, 'creating the $1 volume of '],
  [/^giving (\S+) its Elastic IP$/, 'associating the Elastic IP of $1'],
  [/^letting (\S+) into discovery$/, 'registering $1 in service discovery'],
  [/^waiting until Kubernetes knows (\S+)$/, 'waiting for $1 to register with Kubernetes'],
  [/^waiting for node (\S+) and letting it take work$/, 'waiting for node $1 and making it schedulable'],
  [/^(waiting for the host at \S+) to come with its token$/, '$1 to run its join script'],
  [/^halting (\S+), which/, 'stopping $1, which'],
  [/^giving (\S+) the snapshot to start from$/, 'copying the etcd snapshot to $1'],
  [/^making an image of the stopped builder$/, 'creating an AMI from the stopped builder'],
  [/^opening the way out$/, 'allowing outbound traffic'],
  // Reasons of the zone watch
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

/** The wording to show for a step summary or a reason of the zone watch. Any other text is returned unchanged. */
export function displayText(text: string): string {
  const rewording = REWORDINGS.find(([pattern]) => pattern.test(text));
  return rewording === undefined ? text : text.replace(...rewording);
}
