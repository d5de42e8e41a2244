import type { Emulator } from './emulator.ts';
import { itemsOf, textOrEmpty } from './xml.ts';

/** Lists load balancers and target groups. A target group can outlive its load balancer. */
export async function listBalancers(emulator: Emulator) {
  const ask = (action: string) => emulator.query('elasticloadbalancing', action);
  const found = [];
  for (const type of ['LoadBalancer', 'TargetGroup'])
    for (const one of itemsOf(await ask(`Describe${type}s`), `${type}s`)) {
      const id = textOrEmpty(one, `${type}Arn`);
      const tags = await balancerTags(emulator, id);
      found.push({ kind: type.toLowerCase(), id, name: textOrEmpty(one, `${type}Name`), tags });
    }
  return found;
}

export async function balancerTags(emulator: Emulator, arn: string): Promise<Record<string, string>> {
  const found = await emulator.query('elasticloadbalancing', 'DescribeTags', {
    'ResourceArns.member.1': arn,
  });
  const tags = itemsOf(itemsOf(found, 'TagDescriptions')[0], 'Tags');
  return Object.fromEntries(tags.map((tag) => [textOrEmpty(tag, 'Key'), textOrEmpty(tag, 'Value')]));
}
