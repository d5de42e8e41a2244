/** A program that reads typed documents, and so relies on the forms that their fields have in this release. */
import type { ZoneFile } from 'zonewright';

type Pool = ZoneFile['workers'][number];

export const sizeOf = ({ count, min }: Pool): number => Number(count ?? min);

export const taintKeys = ({ taints }: Pool) =>
  taints?.map((one) => (typeof one === 'string' ? one.split('=')[0] : one.key));

export const spotTypes = ({ spot }: Pool): readonly string[] | undefined =>
  typeof spot === 'object' ? spot.instanceTypes?.map((type) => type.trim()) : undefined;
