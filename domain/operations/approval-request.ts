/** The signal by which an operation asks a team's parent workflow for its approval. `zonewright/workflow` bundles this file. */
export const APPROVAL_REQUEST_SIGNAL = 'zonewrightApprovalRequest';

/** A public interface: fields may be added, but never repurposed. */
export interface ApprovalRequest {
  readonly workflowId: string;
  readonly type: string;
  readonly question: string;
  readonly text: string;
  readonly plan?: string | undefined;
}
