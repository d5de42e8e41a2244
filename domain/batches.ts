/** A list in parts of at most so many: no payload grows with the zone. */
export const batchesOf = <T>(all: readonly T[], most: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / most) }, (_, at) => all.slice(at * most, (at + 1) * most));

/** That one request to EC2 may have: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Filter.html */
export const FILTER_VALUES = 200;
