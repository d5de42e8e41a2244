/** What can go wrong on a game day. A fault that ends by itself returns the function that ends it. */
import assert from 'node:assert/strict';
import { DescribeSubnetsCommand } from '@aws-sdk/client-ec2';
import { awsProxy, sandbox } from '../cli.ts';
import { machinesOf, powerCut, withEc2, emptyEtcd } from '../machines.ts';
import { mustRun, read, record, ZONE, runAs } from './commands.ts';
import { killServe, serve } from './control-plane.ts';

const recordRequest = (method, path, body) =>
  record(
    `curl -X ${method} ${sandbox().awsEndpoint}/_sandbox/${path}${body ? ` -d '${JSON.stringify(body)}'` : ''}`,
  );

async function oneOf(role, { draw }) {
  const machines = [...(await machinesOf(ZONE))].filter(([name]) => name.startsWith(role));
  return draw(machines.toSorted(([a], [b]) => a.localeCompare(b)));
}

async function interrupt(day, machines, seconds) {
  const instances = machines.map(({ id }) => id);
  recordRequest('POST', 'interruptions', { instances, seconds });
  await awsProxy().interrupt(instances, seconds);
  day.reclaimed.push(...instances);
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
  record(`aws ec2 stop-instances --force --instance-ids ${machine.id}  # ${name}`);
  await powerCut(machine);
}

async function failCalls(faults) {
  recordRequest('POST', 'faults', faults);
  await awsProxy().fault(faults);
  return () => {
    recordRequest('DELETE', 'faults');
    return awsProxy().clearFaults();
  };
}

async function setLink([name, { id }], up) {
  if ((await machinesOf(ZONE)).get(name)?.id !== id) return;
  record(`# ${name}`);
  recordRequest('POST', 'links', { instances: [id], up });
  await awsProxy().links([id], up);
}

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
  const end = await failCalls(
    launches.map((params) => ({ match: { service: 'ec2', action: 'RunInstances', params }, effect })),
  );
  await Promise.all(machines.map((one) => stop(day, one)));
  return end;
}

export const FAULTS = {
  'serve is killed': () => killServe().then(serve),
  'a worker node loses power': (day) => oneOf('worker', day).then((one) => stop(day, one)),
  'a director loses power': (day) => oneOf('director', day).then((one) => stop(day, one)),
  'a border loses power': (day) => oneOf('border', day).then((one) => stop(day, one)),
  'a worker node hangs': async (day) => {
    const worker = await oneOf('worker', day);
    await setLink(worker, false);
    return () => setLink(worker, true);
  },
  'all spot nodes are interrupted': async (day) => interrupt(day, await spotNodes()),
  'spot capacity runs out': async (day) => {
    await exhaust([{ market: 'spot' }]);
    await interrupt(day, [day.draw(await spotNodes())]);
    day.afterRound.push(() => exhaust([]));
  },
  'responses of AWS are lost': () =>
    failCalls(
      [
        { service: 'ec2', action: '*Instances', times: 4 },
        { service: 's3', action: 'PutObject', times: 6 },
      ].map((match) => ({
        match,
        effect: { kind: 'error', code: 'InternalError', status: 500, when: 'after' },
      })),
    ),
  'the backup schedule is deleted': async () => void (await mustRun(`schedule rm backup-${ZONE} --yes`)),
};

/** These come with a restore. */
export const DISASTERS = {
  'an availability zone is down': loseAvailabilityZone,
  'etcd loses its quorum': async (day) => {
    const directors = [...(await machinesOf(ZONE))].filter(([name]) => /^director-[12]$/.test(name));
    await Promise.all(directors.map((one) => stop(day, one)));
  },
  'etcd is emptied': async (day) => {
    const [name, director] = await oneOf('director', day);
    record(`# on ${name}: etcdctl del --prefix /registry/`);
    await emptyEtcd(director);
    const { stderr } = await runAs('alice', `etcd backup ${ZONE}`);
    assert.match(stderr, /etcd (has been emptied|holds another cluster)/);
  },
  'a worker node hangs': FAULTS['a worker node hangs'],
};
