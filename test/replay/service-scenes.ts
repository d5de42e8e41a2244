/** Records the service operations, which need only a zone without machines. */
import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema } from '../../domain/services/plan/roll.ts';
import { servicesSchema } from '../../domain/services/spec/spec.ts';
import { HollowZone } from '../../sandbox/hollow-zone/zone.ts';
import { ServiceHarness } from '../services/harness.ts';
import { recordHistory } from './histories.ts';

const PORT = 8080;
const options = rollOptionsSchema.parse({ soakSeconds: 1 });

export async function recordServices(): Promise<void> {
  const lab = await ServiceHarness.open(await HollowZone.make());
  const webOf = (image: string) => {
    const web = {
      num_instances: 5,
      public_endpoints: [{ name: 'web', port: PORT, scheme: 'http' }],
      containers: [{ name: 'web', image, port: PORT }],
    };
    return parse(servicesSchema, { web }, 'the scene');
  };
  try {
    const applied = await lab.apply(webOf('web:1'), options);
    await applied.result();
    console.log(await recordHistory('ApplyServices-completed', applied));
    const rolled = await lab.change({ service: 'web', spec: webOf('web:2')['web']!, options });
    await rolled.result();
    console.log(await recordHistory('RollingServiceUpdate-completed', rolled));
  } finally {
    await lab.close();
  }
}
