/**
 * What can go wrong on a game day. Before it strikes, a fault says how many requests may fail. One that ends by itself
 * leaves the function that ends it in `day.faults`.
 */
import assert from 'node:assert/strict';
import { DescribeSubnetsCommand } from '@aws-sdk/client-ec2';
import { OUTAGES, signalUnits } from '../../zone/mishaps.ts';
import { awsProxy, sandbox } from '../cli.ts';
import { machinesOf, powerCut, withEc2, emptyEtcd } from '../machines.ts';
import { isOn, mustRun, podsOf, read, record, runAs, running, ZONE } from './commands.ts';
import { killServe, serve } from './control-plane.ts';
import { SERVICES } from './model.ts';

const recordRequest = (method, path, body) =>
  record(
    `curl -X ${method} ${sandbox().awsEndpoint}/_sandbox/${path}${body ? ` -d '${JSON.stringify(body)}'` : ''}`,
  );

const oneOf = async (role, day) => day.draw(await running(role));

/** The routers try another instance, so few requests fail unless the nodes have all instances of a service. */
async function expectLossOf(day, machines) {
  const pods = await Promise.all(SERVICES.map(podsOf));
  const isDown = pods.some((all) => all.every((pod) => machines.some((one) => isOn(pod, one))));
  if (isDown) await day.mayLose(300, 'a service loses all its nodes');
  else await day.mayLose(10, 'a worker node is lost');
}

async function interrupt(day, machines, seconds) {
  const instances = machines.map(({ id }) => id);
  recordRequest('POST', 'interruptions', { instances, seconds });
  await awsProxy().interrupt(instances, seconds);
  day.model.lost.push(...instances);
}

/** Leaves out the machines that are still joining, whose loss only fails their operation. */
async function spotNodes() {
  const { machines } = await read(`node list ${ZONE} --json`);
  const running = await machinesOf(ZONE);
  const nodes = machines
    .filter(({ kubernetes }) => kubernetes && !kubernetes.unready)
    .map(({ machine }) => running.get(machine))
    .filter((machine) => machine?.isSpot);
  assert.notEqual(nodes.length, 0, 'the zone has no spot instance');
  return nodes;
}

function exhaust(exhausted) {
  recordRequest('POST', 'capacity', { exhausted });
  return awsProxy().exhaust(exhausted);
}

async function stop(day, [name, machine]) {
  // A spot instance cannot be stopped, so it is reclaimed without notice.
  if (machine.isSpot) return interrupt(day, [machine], 0);
  record(`aws ec2 stop-instances --force --skip-os-shutdown --instance-ids ${machine.id}  # ${name}`);
  await powerCut(machine);
}

async function failCalls(day, faults) {
  recordRequest('POST', 'faults', faults);
  await awsProxy().fault(faults);
  day.faults.push(() => {
    recordRequest('DELETE', 'faults');
    return awsProxy().clearFaults();
  });
}

async function setLink([name, { id }], up) {
  if ((await machinesOf(ZONE)).get(name)?.id !== id) return;
  record(`# ${name}`);
  recordRequest('POST', 'links', { instances: [id], up });
  await awsProxy().links([id], up);
}

export async function disconnect(day, worker) {
  await expectLossOf(day, [worker[1]]);
  await setLink(worker, false);
  day.faults.push(() => setLink(worker, true));
}

/** Injects an outage of `zone/mishaps.ts` into one machine of each role. */
const outage = (name, seconds) => ({
  [name]: async (day) => {
    const machines = {};
    for (const role of ['border', 'director', 'worker']) [, machines[role]] = await oneOf(role, day);
    await day.mayLose(seconds, name);
    record(
      `# ${name}: ${Object.values(machines)
        .map(({ id }) => id)
        .join(', ')}`,
    );
    await OUTAGES[name](machines);
  },
});

/** The second availability zone has a director and a border, but not the NAT gateway. */
async function loseAvailabilityZone(day) {
  const Filters = [
    { Name: 'tag:zonewright:zone', Values: [ZONE] },
    { Name: 'availability-zone', Values: ['us-east-1b'] },
  ];
  const { Subnets } = await withEc2((ec2) => ec2.send(new DescribeSubnetsCommand({ Filters })));
  const subnets = Subnets.map(({ SubnetId }) => SubnetId);
  const machines = [...(await machinesOf(ZONE))].filter(([, { subnetId }]) => subnets.includes(subnetId));
  const launches = [
    ...subnets.map((id) => ({ 'NetworkInterface.1.SubnetId': id })),
    ...machines.map(([, { interfaceId }]) => ({ 'NetworkInterface.1.NetworkInterfaceId': interfaceId })),
  ];
  const effect = { kind: 'error', code: 'InsufficientInstanceCapacity', status: 500 };
  await day.mayLose(480, 'an availability zone is down');
  await failCalls(
    day,
    launches.map((params) => ({ match: { service: 'ec2', action: 'RunInstances', params }, effect })),
  );
  await Promise.all(machines.map((one) => stop(day, one)));
}

/** The zone's operations must get through these without a failure. */
export const HARMLESS_FAULTS = {
  'serve is killed': () => killServe().then(serve),
  'responses of AWS are lost': (day) =>
    failCalls(
      day,
      [
        { service: 'ec2', action: '*Instances', times: 4 },
        { service: 's3', action: 'PutObject', times: 6 },
      ].map((match) => ({
        match,
        effect: { kind: 'error', code: 'InternalError', status: 500, when: 'after' },
      })),
    ),
  'the backup schedule is deleted': () => mustRun(`schedule rm backup-${ZONE} --yes`),
  ...outage('the AWS API proxy is unreachable', 0),
  ...outage('the AWS emulator hangs, then the AWS API proxy', 0),
  ...outage('the API server, the controllers and both etcds are killed', 0),
  ...outage('packets from the director to the border are dropped', 0),
};

export const FAULTS = {
  ...HARMLESS_FAULTS,
  'a worker node loses power': async (day) => {
    const worker = await oneOf('worker', day);
    await expectLossOf(day, [worker[1]]);
    await stop(day, worker);
  },
  'a director loses power': async (day) => stop(day, await oneOf('director', day)),
  'a border loses power': async (day) => {
    await day.mayLose(120, 'a dead border is still in DNS');
    await stop(day, await oneOf('border', day));
  },
  'a worker node hangs': async (day) => disconnect(day, await oneOf('worker', day)),
  'a kubelet hangs for good': async (day) => {
    const [name, worker] = await oneOf('worker', day);
    await expectLossOf(day, [worker]);
    record(`# on ${name}: systemctl kill --signal=STOP kubelet`);
    await signalUnits('STOP', worker, 'kubelet');
    day.model.lost.push(worker.id);
  },
  'all spot nodes are interrupted': async (day) => {
    const nodes = await spotNodes();
    await day.mayLose(10, 'spot nodes are drained together');
    await interrupt(day, nodes);
  },
  'spot capacity runs out': async (day) => {
    await exhaust([{ market: 'spot' }]);
    day.afterRound.push(() => exhaust([]));
    await interrupt(day, [day.draw(await spotNodes())]);
  },
  'all machines reboot': async (day) => {
    await day.mayLose(240, 'all machines reboot');
    record('# all machines reboot');
    await OUTAGES['every machine reboots'](Object.fromEntries(await running('')));
  },
  ...outage('containerd, the agents and HAProxy are killed', 10),
  ...outage('the availability zone of director and worker is cut off', 20),
};

/** These come with a restore. */
export const DISASTERS = {
  'an availability zone is down': loseAvailabilityZone,
  'etcd loses its quorum': async (day) => {
    await Promise.all((await running('director')).slice(1).map((one) => stop(day, one)));
  },
  'etcd is emptied': async (day) => {
    const [name, director] = await oneOf('director', day);
    await day.mayLose(300, 'the kubelets stop the pods that etcd has lost');
    record(`# on ${name}: etcdctl del --prefix /registry/`);
    await emptyEtcd(director);
    const { code, stderr } = await runAs('alice', `etcd backup ${ZONE}`);
    assert.notEqual(code, 0);
    assert.match(stderr, /etcd (has been emptied|holds another cluster)/);
  },
  'a worker node hangs': FAULTS['a worker node hangs'],
};
