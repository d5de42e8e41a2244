/** Deprecated keys of contexts and Slack policies. They still work; `docs/reference/deprecations.md` lists them. */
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

const lacksHttp = (url: string | undefined): boolean => url !== undefined && !/^https?:/i.test(url);

/** Reads a `temporal.ui` such as "localhost:8233" as an HTTP URL. A URL with another scheme gives no links. */
export function withHttpUiUrl<T extends { readonly ui?: string }>(
  temporal: T,
): Omit<T, 'ui'> & { ui?: string } {
  if (!lacksHttp(temporal.ui)) return temporal;
  const { ui = '', ...others } = temporal;
  return /^[\w.-]+:\d+(\/|$)/.test(ui) ? { ...others, ui: `http://${ui}` } : others;
}

export const contextDeprecationNotes = (
  name: string,
  { fromMachines, ui }: { readonly fromMachines?: string; readonly ui?: string },
): string[] => [
  ...(fromMachines === undefined ? [] : [`"temporal.fromMachines" in context "${name}": ${FROM_MACHINES}`]),
  ...(lacksHttp(ui) ? [`"temporal.ui" in context "${name}": begin the URL with http:// or https://`] : []),
];

export const policyDeprecationNotes = (policy: { readonly temporalUi?: string }): string[] =>
  policy.temporalUi === undefined ? [] : [`"temporalUi" in the Slack policy: ${TEMPORAL_UI}`];
