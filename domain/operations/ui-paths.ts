/** Paths of a workflow's pages in the Temporal UI. */

/** The default tab. Without `runId`, the UI opens the latest run. */
export const workflowPath = (namespace: string, id: string, runId?: string): string =>
  `/namespaces/${namespace}/workflows/${encodeURIComponent(id)}${runId === undefined ? '' : `/${runId}`}`;

/** The User Metadata tab, which has Current Details. The UI has no path to it without a run id. */
export const currentDetailsPath = (namespace: string, id: string, runId: string): string =>
  `${workflowPath(namespace, id, runId)}/user-metadata`;
