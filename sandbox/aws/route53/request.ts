import type { AwsCall } from '../proxy/call.ts';
import type { XmlObject } from '../proxy/xml.ts';

/** A parsed Route 53 request. */
export interface Route53Request {
  readonly call: AwsCall;
  /** The id of the hosted zone, change, delegation set or health check in the URL path. */
  readonly id: string;
  /** Content of the body's root element. */
  readonly fields: XmlObject;
  readonly changeMs: number;
}
