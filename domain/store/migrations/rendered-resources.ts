/** `resources/<hash>.json` */
import { parseExactJson } from '../../input/exact-json.ts';
import type { RenderedResources } from '../../zone/kubernetes/initial-resources.ts';
import { hasReadinessCheck } from '../../zone/kubernetes/readiness.ts';
import type { RenderedManifestOrChart } from '../../zone/kubernetes/resource-stages.ts';

type Stored = Partial<RenderedManifestOrChart> & Pick<RenderedManifestOrChart, 'namespace' | 'objects'>;

/** Release 0.2.0 wrote only `namespace` and `objects`. It applied all objects in order, and then waited for them. */
export function parseRenderedResources(text: string): RenderedManifestOrChart {
  const stored = parseExactJson(text) as Stored;
  const { objects } = stored;
  const awaited = objects.flatMap((object, at) => (hasReadinessCheck(object) ? at : []));
  return {
    origins: objects.map(() => 'the zone store'),
    stages: [{ action: 'apply', objects: [...objects.keys()], awaited }],
    ...stored,
  };
}

/** The number of stages that `parseRenderedResources` gives the document with this summary. */
export const stageCountOf = ({ stages = 1 }: RenderedResources): number => stages;
