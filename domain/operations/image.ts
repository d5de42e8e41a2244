import { z } from 'zod';
import { bakeInputsSchema, type BakeResult } from '../image/bake.ts';
import { operationInput, type OperationDefinition } from './definition.ts';
import * as short from './short-inputs.ts';
import { proxyEndpointSchema } from '../zone/layout/facts.ts';
import { bakeNetworkSchema } from '../zone/spec/bake-network.ts';

export const imageOperations = {
  BakeAmi: {
    summary: 'Bake an AMI from a source AMI and a recipe, boot-test it, mark it verified',
    conflicts: 'nothing',
    again: 'shares',
    startedBy: ['person'],
    approval: false,
    onFailure: 'roll-back',
    everyZone: true,
    shortInput: z.strictObject({
      recipe: short.text('A folder with a `recipe.yaml`, or `builtin:zone`.'),
      kubernetes: short.text("The Kubernetes version (default: the recipe's).").optional(),
      source: short.text('The id or name of the source AMI, if the recipe specifies none.').optional(),
      instanceType: short
        .text("The type of the EC2 instance that builds the image (default: the recipe's).")
        .optional(),
      availabilityZone: short
        .text('The availability zone of the EC2 instance that builds the image.')
        .optional(),
      vpc: short
        .text('An existing VPC to bake in (default: a temporary VPC). Needs "cidr" and "outbound".')
        .optional(),
      cidr: short.text('A free range of that VPC for a temporary subnet, /28 or larger.').optional(),
      outbound: short
        .text('The gateway or network interface through which that subnet reaches the internet.')
        .optional(),
      securityUpdates: short.flag(
        "Apply the distribution's security updates, even if the image is already baked.",
      ),
    }),

    input: operationInput.extend({
      content: bakeInputsSchema,
      bucket: z.string().min(3),
      availabilityZone: z.string().min(1),
      network: bakeNetworkSchema.optional(),
      /** Set if the image is for a new zone: a temporary instance connects to this proxy before the builder starts. */
      zoneProxy: proxyEndpointSchema.optional(),
    }),
  },
} as const satisfies Record<string, OperationDefinition>;

export interface ImageResults {
  readonly BakeAmi: BakeResult;
}
