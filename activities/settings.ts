import type { HandlerSettings } from './runtime/handler-types.ts';
import type { RoleSettings } from './iam/role-handlers.ts';
import type { StoreSettings } from './store/document-handler.ts';
import type { Dns } from '../domain/network/dns.ts';

export interface ActivitySettings extends HandlerSettings, StoreSettings, RoleSettings {
  /** Request timeout in milliseconds, after which the outcome is unknown. */
  readonly requestTimeoutMs: number;
  readonly dns: Dns;
}
