/** Deprecated keys of Slack policies. They still work; `docs/reference/deprecations.md` lists them. */
import { z } from 'zod';

const TEMPORAL_UI = 'use "temporal.ui" in the context';

export const deprecatedPolicyKeys = {
  temporalUi: z
    .url({ protocol: /^https?$/, error: 'a URL, e.g. "https://temporal.example.com"' })
    .exactOptional()
    .meta({ deprecated: true, description: `Deprecated: ${TEMPORAL_UI}.` }),
};

export const policyDeprecationNotes = (policy: { readonly temporalUi?: string }): string[] =>
  policy.temporalUi === undefined ? [] : [`"temporalUi" in the Slack policy: ${TEMPORAL_UI}`];
