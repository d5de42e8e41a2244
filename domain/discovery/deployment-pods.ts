/**
 * The pods of a Deployment have no ordinals, but routers know instances by number. Each pod template therefore gets a
 * block of numbers, and a pod's address gives its place in the block. No two nodes have to agree on anything.
 */
import { parseAddress } from '../network/cidr.ts';

export const TEMPLATE_HASH_LABEL = 'pod-template-hash';

const BLOCK_SIZE = 10_000_000;
/** The blocks from 2 to 89, which lie between the ordinals of StatefulSets and the numbers of a drain's surge pods. */
const FIRST_BLOCK = 2;
const BLOCKS = 88;
/** Enough for a pod network of /9. */
const ADDRESSES = 2 ** 23;

/** In a service's generations, stands for all pods that its Deployment owns. */
export const WHOLE_DEPLOYMENT = BLOCK_SIZE;

export const isDeploymentNumber = (number: number): boolean =>
  number >= WHOLE_DEPLOYMENT && number < (FIRST_BLOCK + BLOCKS) * BLOCK_SIZE;

/** The first number of the block that has this number. */
export const blockOf = (number: number): number => number - (number % BLOCK_SIZE);

export function blockOfTemplate(templateHash: string): number {
  const sum = Array.from(templateHash, (one) => one.charCodeAt(0)).reduce((a, b) => (a * 31 + b) % BLOCKS, 0);
  return (FIRST_BLOCK + sum) * BLOCK_SIZE;
}

/** A pod that has no address yet gets the first number of its block. */
export const deploymentPodNumber = (templateHash: string, address: string | undefined): number =>
  blockOfTemplate(templateHash) + (address ? parseAddress(address) % ADDRESSES : 0);

/** The number of an endpoint that no node has registered. It lies in the block of no pod template. */
export const unregisteredPodNumber = (address: string): number =>
  WHOLE_DEPLOYMENT + (parseAddress(address) % ADDRESSES);
