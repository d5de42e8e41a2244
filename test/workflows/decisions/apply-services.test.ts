import { serializeServicesSpec } from '../../../domain/services/spec/spec.ts';
import { fails, DEFAULT_REPLY, type Script } from './cloud.ts';
import { decisionTable } from './decisions.ts';
import { NO_ANSWER } from './run.ts';
import { servicesOf, withSent, withServices } from './running-services.ts';
import { activeZone } from './zones.ts';

const wanted = servicesOf({ api: 'api:1', web: 'web:2' });
const lacking = servicesOf({ api: 'api:1' });
const world = withSent(withServices(activeZone(), servicesOf({ web: 'web:1' })), wanted, lacking, {});
const none = serializeServicesSpec({}).digest;
const services = serializeServicesSpec(wanted).digest;
const apiOnly = serializeServicesSpec(lacking).digest;
const resourcesOf = (service: string) =>
  ['budget', 'definition', 'g1', 'placement'].map((part) => `services/${service}/${part}`);
const API = resourcesOf('api');
const WEB = resourcesOf('web');

/** Fails the second service, after the first has been committed. */
const WEB_FAILS: Script = {
  'service.grow': ({ service }) => (service === 'web' ? fails('GateFailed', 'web:2 crashes') : DEFAULT_REPLY),
};

decisionTable({ type: 'ApplyServices', world, input: { services } }, [
  { when: 'every step passes', then: 'done', left: [...API, 'services/web/g2'], gone: ['services/web/g1'] },
  { when: 'the plan is not approved', asks: { approve: NO_ANSWER }, then: 'Declined', changes: [] },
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
    when: 'one service is to be removed',
    input: { services: none, prune: true, only: ['web'] },
    then: 'done',
    gone: WEB,
  },
  {
    when: 'it is limited to one service',
    input: { only: ['api'], prune: true },
    then: 'done',
    left: API,
  },
  {
    when: 'it has locked every service that its plan changes',
    input: { changes: ['web', 'api'] },
    then: 'done',
    left: [...API, 'services/web/g2'],
    gone: ['services/web/g1'],
  },
  {
    when: 'its plan changes a service that it has not locked',
    input: { changes: ['api'] },
    then: 'Conflict',
    message: /Cannot change web: the operation has locked only api/,
    changes: [],
  },
  {
    when: 'the second service fails and the question times out',
    answers: WEB_FAILS,
    asks: { 'failure-1': NO_ANSWER },
    then: 'GateFailed',
    message: /web:2 crashes/,
    left: API,
  },
  {
    when: 'it is aborted after the first service is committed',
    aborted: 'service-generation.create services/web/g2',
    then: 'Aborted',
    message: /^(?!.*everything was undone)/,
    left: API,
  },
  {
    when: 'it is aborted before the first service is committed',
    aborted: 'service.announced',
    then: 'Aborted',
  },
  {
    when: 'it is cancelled before the first service is committed',
    cancelled: 'service.watch',
    then: 'Aborted',
  },
]);
