import type { OperationType } from '../domain/operations.ts';
import type { HandlerSettings } from './runtime/handler-types.ts';
import type { RoleSettings } from './iam/role-handlers.ts';
import type { StoreSettings } from './store/document-handler.ts';
import type { MonitorPing } from './etcd/ping-mutations.ts';
import type { Dns } from '../domain/network/dns.ts';

export interface ActivitySettings extends HandlerSettings, StoreSettings, RoleSettings {
  /** Repeats the safety checks of the clients, for an operation that has just computed its plan. */
  readonly recheck?: (type: OperationType, input: object, plan: unknown) => Promise<void>;
  /** Timeout of one AWS request in milliseconds, after which its outcome is unknown. */
  readonly requestTimeoutMs: number;
  readonly dns: Dns;
  /** The name of the replica bucket, if the context has one. */
  readonly replicaBucket?: string | undefined;
  readonly pingMonitor?: MonitorPing;
  /** The pause between the two sweeps of a rollback. Default: until no request can be in flight. */
  readonly sweepPauseMs?: number | undefined;
}
