import type { OperationResult, OperationType } from '../domain/operations.ts';
import type * as workflows from './index.ts';

type Declared = { readonly [T in OperationType]: (raw: unknown) => Promise<OperationResult<T>> };

/** Does not compile if a workflow returns another result than `domain/operations/` declares for the clients. */
export type CheckedWorkflows<Workflows extends Declared = typeof workflows> = Workflows;
