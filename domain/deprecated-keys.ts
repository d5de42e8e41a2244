/** Deprecated keys of contexts and Slack policies. They still work; `docs/upgrading.md` lists them. */
import { z } from 'zod';

const FROM_MACHINES = 'use "zoneProxy.address"';
const TEMPORAL_UI = 'use "temporal.ui" in the context';

/** Returns the schemas of the deprecated keys in the `temporal` section of a context file. */
export const deprecatedTemporalKeys = (address: z.ZodString) => ({
  fromMachines: address.exactOptional().meta({
    deprecated: true,
    description: `Deprecated: ${FROM_MACHINES}. The address at which borders reach Temporal, if there is no proxy.`,
  }),
});

export const deprecatedPolicyKeys = {
  temporalUi: z
    .url({ protocol: /^https?$/, error: 'a URL, e.g. "https://temporal.example.com"' })
    .exactOptional()
    .meta({ deprecated: true, description: `Deprecated: ${TEMPORAL_UI}.` }),
};

export const contextDeprecationNotes = (
  name: string,
  temporal: { readonly fromMachines?: string },
): string[] =>
  temporal.fromMachines === undefined
    ? []
    : [`"temporal.fromMachines" in context "${name}": ${FROM_MACHINES}`];

export const policyDeprecationNotes = (policy: { readonly temporalUi?: string }): string[] =>
  policy.temporalUi === undefined ? [] : [`"temporalUi" in the Slack policy: ${TEMPORAL_UI}`];
