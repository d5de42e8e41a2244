/** `resources/<hash>.json` */
import { parseExactJson } from '../../input/exact-json.ts';
import type { RenderedManifestOrChart } from '../../zone/kubernetes/resource-stages.ts';

/** Release 0.2.0 wrote only `namespace` and `objects`. Such a document can be compared, but has no stage to apply. */
export const parseRenderedResources = (text: string): RenderedManifestOrChart =>
  ({ origins: [], stages: [], ...(parseExactJson(text) as object) }) as unknown as RenderedManifestOrChart;
