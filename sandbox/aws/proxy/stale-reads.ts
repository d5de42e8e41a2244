/**
 * Simulates eventual consistency by briefly hiding new resources from reads, either for all calls or as an injected fault.
 * https://docs.aws.amazon.com/ec2/latest/devguide/eventual-consistency.html
 */
import { AwsError, isReadOnlyAction } from './call.ts';
import type { AwsResponse, AwsCall, NextHandler, AwsBehaviorMiddleware } from './call.ts';
import { ec2ResourceKindOfId, EC2_RESOURCE_KINDS } from './kinds.ts';
import type { AwsProfile } from './profiles.ts';
import { isXmlObject, xmlItems } from './xml.ts';
import type { XmlObject, XmlValue } from './xml.ts';

/** Actions whose new resources are briefly hidden from reads. Route 53 is exempt: it lists them immediately. */
const CREATES = /^(Create|Run|Allocate|Copy|Register)/;
const NAMES = ['RoleName', 'InstanceProfileName', 'PolicyName'];

export class EventualConsistencySimulator implements AwsBehaviorMiddleware {
  readonly name = 'stale-reads';
  readonly actions = ['ec2:*', 'iam:*', 'route53:*'];
  readonly #hidden = new Map<string, number>();
  readonly #always: AwsProfile['unseenSeconds'];

  constructor(always: AwsProfile['unseenSeconds']) {
    this.#always = always;
  }

  /** Hides the resources that this call created from reads for `seconds`, to simulate eventual consistency. */
  hide(call: AwsCall, response: AwsResponse, seconds: number): void {
    const given = new Set(call.params.values());
    const until = Date.now() + seconds * 1000;
    for (const id of idsIn(response.document?.fields)) if (!given.has(id)) this.#hidden.set(id, until);
    for (const name of NAMES) {
      const value = call.params.get(name);
      if (call.service === 'iam' && call.action.startsWith('Create') && value !== null)
        this.#hidden.set(value, until);
    }
  }

  async apply(call: AwsCall, next: NextHandler): Promise<AwsResponse> {
    if (!isReadOnlyAction(call.action)) return this.#change(call, next);
    if (this.#hidden.size === 0) return next(call);
    for (const value of [...call.params.values(), ...call.path.split('/')]) this.#refuseHidden(call, value);
    const response = await next(call);
    const fields = response.document?.fields;
    if (fields !== undefined) this.#filter(fields);
    return response;
  }

  async #change(call: AwsCall, next: NextHandler): Promise<AwsResponse> {
    const response = await next(call);
    const [least, most] = this.#always ?? [];
    if (least === undefined || most === undefined) return response;
    if (CREATES.test(call.action) && call.service !== 'route53')
      this.hide(call, response, least + Math.random() * (most - least));
    return response;
  }

  #isHidden(id: unknown): boolean {
    const until = typeof id === 'string' ? this.#hidden.get(id) : undefined;
    return until !== undefined && until > Date.now();
  }

  #refuseHidden(call: AwsCall, value: string): void {
    if (!this.#isHidden(value)) return;
    if (call.service === 'iam')
      throw new AwsError('NoSuchEntity', `The entity with name ${value} cannot be found.`, 404);
    if (call.service === 'route53')
      throw new AwsError('NoSuchHostedZone', `No hosted zone found with ID: ${value}`, 404);
    const filtered = [...call.params].some(([key, each]) => each === value && key.startsWith('Filter.'));
    const code = ec2ResourceKindOfId(value)?.notFound;
    if (code !== undefined && !filtered) throw new AwsError(code, `The ID '${value}' does not exist`);
  }

  #filter(fields: XmlObject): void {
    for (const { set, idField } of EC2_RESOURCE_KINDS) {
      if (isXmlObject(fields[set]))
        fields[set] = { item: xmlItems(fields, set).filter((item) => !this.#isHidden(item[idField])) };
    }
    if (isXmlObject(fields['reservationSet'])) {
      const reservations = xmlItems(fields, 'reservationSet');
      for (const reservation of reservations) this.#filter(reservation);
      fields['reservationSet'] = {
        item: reservations.filter((each) => xmlItems(each, 'instancesSet').length > 0),
      };
    }
    if (isXmlObject(fields['tagSet'])) {
      fields['tagSet'] = {
        item: xmlItems(fields, 'tagSet').filter((tag) => !this.#isHidden(tag['resourceId'])),
      };
    }
    for (const [list, entry] of [['HostedZones', 'HostedZone']] as const) {
      const zones = isXmlObject(fields[list]) ? xmlItems(fields[list], entry) : undefined;
      if (zones === undefined) continue;
      fields[list] = {
        [entry]: zones.filter((zone) => !this.#isHidden(String(zone['Id']).split('/').at(-1))),
      };
    }
  }
}

function idsIn(value: XmlValue): string[] {
  if (typeof value === 'string') {
    const last = value.split('/').at(-1) ?? '';
    return ec2ResourceKindOfId(value) !== undefined ? [value] : /^\/hostedzone\/Z/.test(value) ? [last] : [];
  }
  if (Array.isArray(value)) return value.flatMap((each: XmlValue) => idsIn(each));
  return isXmlObject(value) ? Object.values(value).flatMap((each) => idsIn(each)) : [];
}
