import type { Emulator } from './emulator.ts';
import { xmlItems, xmlTextOrEmpty } from './xml.ts';

/** Lists load balancers and target groups. A target group can outlive its load balancer. */
export async function listBalancers(emulator: Emulator) {
  const ask = (action: string) => emulator.query('elasticloadbalancing', action);
  const found = [];
  for (const type of ['LoadBalancer', 'TargetGroup'])
    for (const one of xmlItems(await ask(`Describe${type}s`), `${type}s`)) {
      const id = xmlTextOrEmpty(one, `${type}Arn`);
      const tags = await balancerTags(emulator, id);
      found.push({ kind: type.toLowerCase(), id, name: xmlTextOrEmpty(one, `${type}Name`), tags });
    }
  return found;
}

export async function balancerTags(emulator: Emulator, arn: string): Promise<Record<string, string>> {
  const found = await emulator.query('elasticloadbalancing', 'DescribeTags', {
    'ResourceArns.member.1': arn,
  });
  const tags = xmlItems(xmlItems(found, 'TagDescriptions')[0], 'Tags');
  return Object.fromEntries(tags.map((tag) => [xmlTextOrEmpty(tag, 'Key'), xmlTextOrEmpty(tag, 'Value')]));
}
