/** What a user's script does with Kubernetes manifests and a services file. It uses only what the previous release has. */
import { application, asYaml, deployment } from '../services/manifest-fixtures.ts';

const APPLY = '--zone zone03 --namespace shop';
const NOW = '--soak 0s --yes';

/** Returns the exit code and the JSON of each step, by the step's name. */
export async function runUserScript(user) {
  const steps = {};
  const step = async (name, line) => (steps[name] = await user.run(line));
  const shop = (tag, ...others) =>
    user.write('shop.yaml', asYaml([...application('shop', { tag }), ...others]));

  user.write('anchor.yaml', `common: &unused { a: b }\n${asYaml([deployment('web')])}`);
  await step('validate', 'validate anchor.yaml');
  await step('unknown operation', 'op show services-zone03');

  shop('1', deployment('tasks'), deployment('mail'));
  await step('first plan', `service plan shop.yaml ${APPLY} --batch 1`);
  const {
    json: { operation },
  } = await step('detached apply', `service apply shop.yaml ${APPLY} --soak 0s --ask --detach`);
  steps['question'] = await user.evaluate(
    `await new Promise((onQuestion) => zonewright.operation('${operation}').follow({ onQuestion }).then(onQuestion))`,
  );
  steps['library'] = await user.evaluate(`await zonewright.operation('${operation}').explain()`);
  await step('explanation', `op explain ${operation}`);
  await step('approval', `op approve ${operation}`);
  await step('outcome', `op show ${operation} --follow`);
  await step('operation', `op show ${operation}`);
  await step('late abort', `op abort ${operation} --yes`);

  await step('service', 'service show zone03 shop');
  await step('services', 'service list zone03');
  await step('plan of a scale', 'service scale zone03 shop 4 --batch 1 --plan');
  await step('plan of a roll', 'service roll zone03 shop --image web:2 --batch 1 --plan');
  await step('roll', `service roll zone03 shop --image web:2 --batch 1 ${NOW}`);
  await step('history', 'service history zone03 shop');

  shop('3', deployment('tasks'));
  await step('second plan', `service plan shop.yaml ${APPLY} --prune`);
  await step('pruning apply', `service apply shop.yaml ${APPLY} --prune ${NOW}`);
  await step('repeated apply', `service apply shop.yaml ${APPLY} ${NOW}`);

  const containers = [{ name: 'web', image: 'web:1', port: 8080 }];
  user.write('services.yml', asYaml([{ web: { containers, drain_seconds: 1 } }]));
  await step('plan of a services file', 'service plan services.yml --zone zone03');
  await step('apply of a services file', `service apply services.yml --zone zone03 ${NOW}`);
  await step('operation of a services file', 'op show services-zone03');
  await step('removal', 'service rm zone03 web --yes');
  return steps;
}
