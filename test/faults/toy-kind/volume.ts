/** Defines and registers a resource kind that the product does not have. */
import { z } from 'zod';
import { kinds, resources, type Kind } from '../../../domain/resources/index.ts';
import { defineResourceKind } from '../../../domain/resources/resource.ts';

export const volume = defineResourceKind({
  kind: 'volume',
  noun: 'volume',
  plan: z.strictObject({ sizeGiB: z.number().int().positive(), availabilityZone: z.string() }),
  ref: z.object({ id: z.string() }),
  identity: 'token',
  actions: ['ec2:DescribeVolumes', 'ec2:CreateVolume', 'ec2:DeleteVolume', 'ec2:CreateTags'],
});

/** `Kind` is a closed union, so the test has to cast its own kind. */
export const VOLUME = 'volume' as Kind;
Object.assign(resources, { volume });
kinds.push(VOLUME);
