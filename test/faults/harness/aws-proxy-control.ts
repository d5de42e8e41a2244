import type { LoggedCall } from '../../../sandbox/aws/proxy/call-log.ts';
import type { FaultInput, Faults } from '../../../sandbox/aws/proxy/faults.ts';
import type { InventoryItem } from '../../../sandbox/aws/proxy/inventory.ts';
import type { Quotas } from '../../../sandbox/aws/proxy/profiles.ts';
import type { SandboxState } from '../../../sandbox/state.ts';
import type { UnbootedInstance } from '../../../sandbox/aws/ec2/hollow.ts';

/** Client for the control API of the sandbox's AWS API proxy: inventory, call log and fault injection. */
export class AwsProxyControl {
  readonly #base: string;

  constructor(state: Pick<SandboxState, 'awsEndpoint'>) {
    this.#base = `${state.awsEndpoint}/_sandbox`;
  }

  async inventory(): Promise<readonly InventoryItem[]> {
    return (await this.#get('inventory')) as readonly InventoryItem[];
  }

  /** Calls that ended after the given sequence number. */
  async calls(since = 0): Promise<readonly LoggedCall[]> {
    return (await this.#get(`calls?since=${since}`)) as readonly LoggedCall[];
  }

  async fault(faults: readonly FaultInput[]): Promise<void> {
    await this.#send('POST', 'faults', faults);
  }

  /** Returns whether a fault for this action has fired. */
  async hasFaultFired(action: string): Promise<boolean> {
    const armed = (await this.#get('faults')) as ReturnType<Faults['list']>;
    return armed.some(({ match, struck }) => match.action === action && struck > 0);
  }

  async clearFaults(): Promise<void> {
    await this.#send('DELETE', 'faults');
  }

  /** Makes the launches that match fail for lack of capacity. An empty list restores it. */
  async exhaust(exhausted: readonly object[]): Promise<void> {
    await this.#send('POST', 'capacity', { exhausted });
  }

  /** Changes the account's quotas. */
  async quotas(changed: Partial<Quotas>): Promise<void> {
    await this.#send('POST', 'quotas', changed);
  }

  /** Disconnects running instances from the network, or reconnects them. */
  async links(instances: readonly string[], up: boolean): Promise<void> {
    await this.#send('POST', 'links', { instances, up });
  }

  /** Gives spot instances notice, and terminates them after `seconds` (default: two minutes). */
  async interrupt(instances: readonly string[], seconds?: number): Promise<void> {
    await this.#send('POST', 'interruptions', { instances, seconds });
  }

  /** Boots a plain Debian host at an address outside the VPC, routed through one of the VPC's network interfaces. */
  async bootHost(interfaceId: string, address: string): Promise<void> {
    await this.#send('POST', 'hosts', { interfaceId, address });
  }

  async removeHosts(): Promise<void> {
    await this.#send('DELETE', 'hosts');
  }

  /** From now on, instances of this type do not boot a machine. */
  async hollow(instanceType: string | undefined): Promise<void> {
    await this.#send('POST', 'hollow', { instanceType });
  }

  async runningHollow(): Promise<readonly string[]> {
    return (await this.#get('hollow')) as readonly string[];
  }

  async hollowInstance(id: string): Promise<UnbootedInstance> {
    return (await this.#get(`hollow/instance?id=${id}`)) as UnbootedInstance;
  }

  async #get(path: string): Promise<unknown> {
    const response = await fetch(`${this.#base}/${path}`);
    if (!response.ok)
      throw new Error(
        `Cannot get "${path}" from the AWS API proxy: ${response.status} ${await response.text()}`,
      );
    return response.json();
  }

  async #send(method: string, path: string, body?: unknown): Promise<void> {
    const response = await fetch(`${this.#base}/${path}`, {
      method,
      ...(body === undefined
        ? {}
        : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    });
    if (!response.ok)
      throw new Error(`Cannot ${method} "${path}": ${response.status} ${await response.text()}`);
  }
}
