import type { Call } from '../proxy/call.ts';
import type { XmlObject } from '../proxy/xml.ts';

/** One Route 53 operation. */
export interface Request {
  readonly call: Call;
  /** Last id in the path. */
  readonly id: string;
  /** What the body's root element holds. */
  readonly fields: XmlObject;
  readonly changeMs: number;
}
