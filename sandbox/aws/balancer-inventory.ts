import type { Emulator } from './emulator.ts';
import { itemsOf, need } from './xml.ts';

/** Load balancers and their target groups, which outlive them. */
export async function listBalancers(emulator: Emulator) {
  const ask = (action: string, params = {}) => emulator.ask('elasticloadbalancing', action, params);
  const found = [];
  for (const type of ['LoadBalancer', 'TargetGroup'])
    for (const one of itemsOf(await ask(`Describe${type}s`), `${type}s`)) {
      const id = need(one, `${type}Arn`);
      const [described] = itemsOf(
        await ask('DescribeTags', { 'ResourceArns.member.1': id }),
        'TagDescriptions',
      );
      const tags = Object.fromEntries(
        itemsOf(described, 'Tags').map((tag) => [need(tag, 'Key'), need(tag, 'Value')]),
      );
      found.push({ kind: type.toLowerCase(), id, name: need(one, `${type}Name`), tags });
    }
  return found;
}
