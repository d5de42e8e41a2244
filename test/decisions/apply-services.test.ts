import { servicesText } from '../../domain/services/spec/spec.ts';
import { fails, USUAL, type Script } from './cloud.ts';
import { decisions } from './decisions.ts';
import { NOBODY_ANSWERS } from './run.ts';
import { servicesOf, withSent, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const wanted = servicesOf({ api: 'api:1', web: 'web:2' });
const lacking = servicesOf({ api: 'api:1' });
const world = withSent(withServices(activeZone(), servicesOf({ web: 'web:1' })), wanted, lacking, {});
const none = servicesText({}).digest;
const services = servicesText(wanted).digest;
const apiOnly = servicesText(lacking).digest;
const partsOf = (service: string) =>
  ['budget', 'definition', 'g1', 'placement'].map((part) => `services/${service}/${part}`);
const API = partsOf('api');
const WEB = partsOf('web');

/** The first service is settled by then. */
const WEB_FAILS: Script = {
  'service.grow': ({ service }) => (service === 'web' ? fails('GateFailed', 'web:2 crashes') : USUAL),
};

decisions({ type: 'ApplyServices', world, input: { services } }, [
  { when: 'all is well', then: 'done', left: [...API, 'services/web/g2'], gone: ['services/web/g1'] },
  {
    when: 'the input contains the services, as in 0.1.0',
    input: { services: servicesOf({ api: 'api:7' }) as never },
    then: 'done',
    left: API,
  },
  { when: 'nobody approves it', asks: { approve: NOBODY_ANSWERS }, then: 'Declined', changes: [] },
  {
    when: 'the file lacks a service',
    input: { services: apiOnly },
    then: 'done',
    left: API,
  },
  {
    when: 'the file lacks a service, with --prune',
    input: { services: apiOnly, prune: true },
    then: 'done',
    left: API,
    gone: WEB,
  },
  {
    when: 'one service is to go',
    input: { services: none, prune: true, only: ['web'] },
    then: 'done',
    gone: WEB,
  },
  {
    when: 'it is only about one of them',
    input: { only: ['api'], prune: true },
    then: 'done',
    left: API,
  },
  {
    when: 'it holds what its plan changes',
    input: { changes: ['web', 'api'] },
    then: 'done',
    left: [...API, 'services/web/g2'],
    gone: ['services/web/g1'],
  },
  {
    when: 'its plan changes a service that it does not hold',
    input: { changes: ['api'] },
    then: 'Conflict',
    says: /Cannot change web: only api/,
    changes: [],
  },
  {
    when: 'the second service fails, and nobody answers',
    answers: WEB_FAILS,
    asks: { 'failure-1': NOBODY_ANSWERS },
    then: 'GateFailed',
    says: /web:2 crashes/,
    left: API,
  },
  {
    when: 'aborted once the first is settled',
    aborted: 'service-generation.create services/web/g2',
    then: 'Aborted',
    says: /^(?!.*everything was undone)/,
    left: API,
  },
  { when: 'aborted before the first is settled', aborted: 'service.announced', then: 'Aborted' },
  { when: 'cancelled before the first is settled', cancelled: 'service.steady', then: 'Aborted' },
]);
