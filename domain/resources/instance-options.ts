/**
 * Optional per-machine settings that pass unchanged from the zone file to the plan of the EC2 instance.
 *
 * To add one, add it to `instanceOptionFields` and use it in the instance's resource handler. It is then accepted for
 * every role, printed in the plan, stored in the manifest, and applied by `zone update`, which replaces the machine. Do
 * not give it a default: that would change the plans of existing zones.
 */
import { z } from 'zod';

export const instanceOptionFields = {
  tenancy: z.literal('dedicated', { error: '"dedicated", or omit it for shared hardware' }).optional().meta({
    description: 'Set to "dedicated" to run on single-tenant hardware. Default: shared hardware.',
  }),
  ephemeral: z.literal(true, { error: 'true or false' }).optional().meta({
    description:
      'Mount the NVMe instance store disks at /srv/scratch/0, /srv/scratch/1 and so on. They are empty after each stop. Default: false.',
  }),
};

export type InstanceOptionName = keyof typeof instanceOptionFields;

export type InstanceOptions = {
  readonly [Name in InstanceOptionName]?: NonNullable<z.output<(typeof instanceOptionFields)[Name]>>;
};

export const INSTANCE_OPTION_NAMES = Object.keys(instanceOptionFields) as readonly InstanceOptionName[];

/** Picks the options that are set in a section of the zone file, a `MachinePlan` or the plan of an instance. */
export const pickInstanceOptions = (source: {
  readonly [Name in InstanceOptionName]?: InstanceOptions[Name] | undefined;
}): InstanceOptions =>
  Object.fromEntries(
    INSTANCE_OPTION_NAMES.flatMap((name) => (source[name] === undefined ? [] : [[name, source[name]]])),
  );
