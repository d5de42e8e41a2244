import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPrices } from '../../planning/account/prices.ts';
import { monthlyCosts } from '../../domain/costs.ts';
import { canonicalJson, sha256Hex } from '../../domain/hash.ts';
import { parse } from '../../domain/input/parse.ts';
import { cidrsOverlap, parseCidr } from '../../domain/network/cidr.ts';
import { machineFactsSchema } from '../../domain/pki/facts.ts';
import { dependenciesOf, dependencyLayers, resolveOutputs, type PlannedStep } from '../../domain/plan.ts';
import { resources, type Kind, type PlanOf } from '../../domain/resources/index.ts';
import { planZone, type ZonePlan } from '../../domain/plans/zone/create.ts';
import { formatZonePlan } from '../../domain/plans/zone/print-plan.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { planOf, refOf, someSpec, zoneFacts, zoneSpec } from './zone-fixtures.ts';

type StepOf<K extends Kind> = Extract<PlannedStep, { kind: K }>;
const stepsOf = <K extends Kind>(plan: ZonePlan, kind: K): StepOf<K>[] =>
  plan.steps.filter((step): step is StepOf<K> => step.kind === kind);
const stepOf = (plan: ZonePlan, name: string): PlannedStep => {
  const step = plan.steps.find((each) => each.step === name);
  assert.ok(step, `step "${name}"`);
  return step;
};

const idOf = ({ kind }: PlannedStep, at: number): string =>
  kind === 'instance' ? `i-${at.toString(16).padStart(17, '0')}` : `${kind}-${at}`;

function checkPlan(plan: ZonePlan): void {
  const layers = dependencyLayers(plan.steps);
  assert.equal(layers.flat().length, plan.steps.length);
  const refs = new Map<string, ReturnType<typeof refOf>>();
  for (const [at, step] of layers.flat().entries()) {
    for (const needed of dependenciesOf(step)) assert.ok(refs.has(needed), `${step.step} before ${needed}`);
    const resolved = resolveOutputs(step.plan, refs);
    parse(resources[step.kind].plan, resolved, `step "${step.step}"`);
    refs.set(step.step, refOf(step, idOf(step, at)));
  }
  const ranges = [...plan.addresses.subnets.map(({ cidr }) => cidr), plan.addresses.serviceCidr];
  const pods = plan.machines.flatMap(({ podCidr }) => podCidr ?? []);
  checkNoOverlap([...ranges, ...pods]);
  assert.equal(new Set(plan.machines.map(({ privateIp }) => privateIp)).size, plan.machines.length);
  for (const { plan: instance } of stepsOf(plan, 'instance')) {
    assert.ok(Buffer.byteLength(String(instance.userData)) < 16_384);
  }
}

function checkNoOverlap(cidrs: readonly string[]): void {
  const ranges = cidrs.map(parseCidr);
  for (const [at, range] of ranges.entries()) {
    for (const other of ranges.slice(at + 1)) assert.ok(!cidrsOverlap(range, other), cidrs.join(' '));
  }
}

for (let seed = 1; seed <= 40; seed++) {
  test(`the plan of random zone ${seed} is ordered, resolvable, deterministic and has no overlapping ranges`, () => {
    const plan = planOf(someSpec(seed));
    checkPlan(plan);
    assert.equal(JSON.stringify(planOf(someSpec(seed))), JSON.stringify(plan));
  });
}

test('the largest zone can be planned', () => {
  const plan = planOf({ workers: [{ instanceType: 'm6i.large', count: 129 }] });
  checkPlan(plan);
  assert.equal(stepsOf(plan, 'instance').length, 131);
});

test('the plan of the example has a border, a director and two workers', async () => {
  const { spec } = await readZoneSpec(join(import.meta.dirname, '../../examples/zone.yaml'));
  const plan = planZone(spec, zoneFacts(), nodeUserData);
  checkPlan(plan);
  assert.deepEqual(
    plan.machines.map(({ name, privateIp, podCidr }) => [name, privateIp, podCidr]),
    [
      ['border-0', '172.16.6.10', undefined],
      ['director-0', '172.16.6.202', undefined],
      ['worker-0', '172.16.6.212', '10.64.0.0/24'],
      ['worker-1', '172.16.7.20', '10.64.1.0/24'],
    ],
  );
});

test('the hash covers the whole plan, except the summaries of its steps', () => {
  const plan = planOf();
  const { hash, steps, ...rest } = plan;
  assert.equal(
    hash,
    sha256Hex(canonicalJson({ ...rest, steps: steps.map((step) => ({ ...step, summary: undefined })) })),
  );
  const hashes = [
    planOf({ zone: 4 }),
    planOf({ border: { instanceType: 't3.large' } }),
    planOf({ labels: { team: 'a' } }),
    planOf({}, { imageId: 'ami-0fedcba9876543210' }),
    planOf({}, { temporal: { address: 'other.example.com:7233', namespace: 'zonewright' } }),
  ].map(({ hash }) => hash);
  assert.equal(new Set([plan.hash, ...hashes]).size, hashes.length + 1);
});

test('every machine waits for its security group rules, instance profile and internet route', () => {
  const plan = planOf({ workers: [{ instanceType: 'm6i.large', count: 3 }] });
  for (const { name, role, subnet } of plan.machines) {
    const needs = dependenciesOf(stepOf(plan, `machines/${name}/instance`));
    const routes =
      role === 'border'
        ? ['network/route-public-internet']
        : ['network/route-public-internet', `network/route-${subnet}-internet`];
    for (const needed of [
      ...routes,
      `network/security-group-rules-${role}`,
      `access/instance-profile-${role}`,
    ]) {
      assert.ok(needs.includes(needed), `${name} needs ${needed}`);
    }
  }
});

test('public DNS records are created and delegated before the border boots', () => {
  const needs = dependenciesOf(stepOf(planOf(), 'machines/border-0/instance'));
  assert.ok(needs.includes('dns/public-names') && needs.includes('dns/delegation'));
});

test('a border asks for certificates only once it can reach the store', () => {
  const needs = dependenciesOf(stepOf(planOf(), 'machines/border-0/certificates'));
  assert.ok(needs.includes('machines/border-0/elastic-ip'));
});

test('pods of every worker are routed in every route table, before the node is admitted', () => {
  const plan = planOf({ workers: [{ instanceType: 'm6i.large', count: 2 }] });
  const tables = stepsOf(plan, 'route-table').map(({ step }) => step);
  assert.equal(tables.length, 4);
  for (const worker of ['worker-0', 'worker-1']) {
    const routes = stepsOf(plan, 'route').filter(({ step }) => step.startsWith(`machines/${worker}/`));
    assert.deepEqual(
      routes.map(({ plan: route }) => (route.routeTableId as { $from: string }).$from),
      tables,
    );
    const needs = dependenciesOf(stepOf(plan, `machines/${worker}/admission`));
    for (const { step } of routes) assert.ok(needs.includes(step));
  }
});

test('only workers have the source/destination check disabled', () => {
  const checks = stepsOf(planOf(), 'instance').map(({ role, plan: { sourceDestCheck } }) => [
    role,
    sourceDestCheck,
  ]);
  assert.deepEqual(checks, [
    ['border', true],
    ['director', true],
    ['worker', false],
  ]);
});

test('each role gets its configured root volume, or a default size', () => {
  const rootVolume = { sizeGib: 100, type: 'io2', iops: 3_000 } as const;
  const plan = planOf({ director: { instanceType: 'm6i.large', rootVolume } });
  const roots = stepsOf(plan, 'instance').map(({ role, plan: { root } }) => [role, root]);
  assert.deepEqual(Object.fromEntries(roots), {
    border: { encrypted: true, volume: { sizeGib: 16 } },
    director: { encrypted: true, volume: rootVolume },
    worker: { encrypted: true, volume: { sizeGib: 64 } },
  });
});

test('with etcdVolume, a director has a persistent network interface and volume, and its user data says so', () => {
  const hasOwnVolume = ({ plan: { userData } }: StepOf<'instance'>) => String(userData).includes('ownVolume');
  const persistentParts = ({ plan: { networkInterfaceId, volumeId } }: StepOf<'instance'>) =>
    [networkInterfaceId, volumeId].map((given) => (given as { $from: string } | undefined)?.$from);
  const without = planOf();
  assert.deepEqual([stepsOf(without, 'data-volume'), stepsOf(without, 'network-interface')], [[], []]);
  assert.ok(!stepsOf(without, 'instance').some(hasOwnVolume));
  const etcdVolume = { type: 'io2', iops: 3_000 } as const;
  const plan = planOf({ director: { instanceType: 'm6i.large', etcdVolume } });
  const [border, director, worker] = stepsOf(plan, 'instance');
  assert.ok(border && director && worker);
  assert.deepEqual(
    [hasOwnVolume(border), hasOwnVolume(director), hasOwnVolume(worker)],
    [false, true, false],
  );
  assert.deepEqual([persistentParts(border), persistentParts(worker)].flat().filter(Boolean), []);
  assert.deepEqual(persistentParts(director), [
    'machines/director-0/interface',
    'machines/director-0/etcd-volume',
  ]);
  const [volume] = stepsOf(plan, 'data-volume');
  const { availabilityZone } = plan.machines.find(({ role }) => role === 'director') ?? {};
  assert.deepEqual(volume?.plan, {
    availabilityZone,
    encrypted: true,
    volume: { sizeGib: 20, ...etcdVolume },
  });
});

test('private subnets use one shared NAT gateway, or one per availability zone', () => {
  const natOf = (nat: string) => {
    const plan = planOf({ network: { nat } });
    return ['a', 'b', 'c'].map((letter) => {
      const { plan: route } = stepOf(plan, `network/route-private-${letter}-internet`) as StepOf<'route'>;
      return (route.target as { natGatewayId: { $from: string } }).natGatewayId.$from.at(-1);
    });
  };
  assert.deepEqual(natOf('single'), ['a', 'a', 'a']);
  assert.deepEqual(natOf('per-availability-zone'), ['a', 'b', 'c']);
});

test('a NAT gateway waits for the internet gateway', () => {
  assert.ok(dependenciesOf(stepOf(planOf(), 'network/nat-gateway-a')).includes('network/internet-gateway'));
});

test("an IAM role grants its machine's prefix, plus the fence and backups for borders and ECR for workers", () => {
  for (const { plan, role } of stepsOf(planOf({}, { storePrefix: 'a/' }), 'role')) {
    const [own, keys, ...others] = plan.statements;
    assert.deepEqual(keys?.Action, ['kms:Decrypt', 'kms:GenerateDataKey']);
    const fence = {
      Effect: 'Allow',
      Action: ['s3:GetObject'],
      Resource: ['arn:aws:s3:::prod-example-com-store/zones/zone03/fence.json'],
    };
    const folder = 'arn:aws:s3:::prod-example-com-store/a/zones/zone03/backups/';
    const backups = [
      { Effect: 'Allow', Action: ['s3:GetObject', 's3:GetObjectVersion'], Resource: [`${folder}*`] },
      {
        Effect: 'Allow',
        Action: ['s3:PutObject', 's3:AbortMultipartUpload'],
        Resource: [`${folder}*/snapshot.db`],
      },
    ];
    const pulls = [
      { Effect: 'Allow', Action: ['ecr:GetAuthorizationToken'], Resource: ['*'] },
      {
        Effect: 'Allow',
        Action: ['ecr:BatchGetImage', 'ecr:GetDownloadUrlForLayer'],
        Resource: ['arn:aws:ecr:*:123456789012:repository/*'],
      },
    ];
    assert.deepEqual(others, { border: [fence, ...backups], worker: pulls }[role ?? ''] ?? []);
    assert.deepEqual(
      [own],
      [
        {
          Effect: 'Allow',
          Action: ['s3:GetObject', 's3:PutObject'],
          Resource: ['arn:aws:s3:::prod-example-com-store/a/machines/${aws:userid}/*'],
        },
      ],
    );
  }
  const [china] = stepsOf(
    planOf({ region: 'cn-north-1', availabilityZones: ['a', 'b', 'c'].map((l) => `cn-north-1${l}`) }),
    'role',
  );
  assert.match(JSON.stringify(china?.plan), /arn:aws-cn:s3/);
});

test("nodes can pull only from the ECR registries in the zone's containerImages", () => {
  const pulled = (...from: string[]) => {
    const roles = stepsOf(planOf({ containerImages: { from } }), 'role');
    const worker = roles.find(({ role }) => role === 'worker');
    const { statements = [] } = worker?.plan ?? {};
    return (statements as PlanOf<'role'>['statements'])
      .filter(({ Action }) => String(Action).startsWith('ecr:'))
      .flatMap(({ Resource }) => Resource);
  };
  assert.deepEqual(pulled('registry.example.com/'), []);
  const ecr = '111122223333.dkr.ecr.eu-west-1.amazonaws.com';
  assert.deepEqual(pulled('registry.example.com/', `${ecr}/team/`), [
    '*',
    'arn:aws:ecr:eu-west-1:111122223333:repository/team/*',
  ]);
});

const rulesOf = (plan: ZonePlan, role: string) =>
  (stepOf(plan, `network/security-group-rules-${role}`) as StepOf<'security-group-rules'>).plan;

test('nothing but the public ports of borders is open to the world', () => {
  const plan = planOf({
    border: { instanceType: 't3.small', publicPorts: [443], sshFrom: ['192.0.2.0/24'] },
  });
  for (const role of ['border', 'director', 'worker']) {
    const open = rulesOf(plan, role).ingress.filter(
      ({ peer }) => 'cidr' in peer && peer.cidr === '0.0.0.0/0',
    );
    assert.deepEqual(
      open.map(({ fromPort }) => fromPort),
      role === 'border' ? [443] : [],
    );
  }
  const ssh = rulesOf(plan, 'border').ingress.filter(({ fromPort }) => fromPort === 22);
  assert.deepEqual(
    ssh.map(({ peer }) => peer),
    [{ cidr: '192.0.2.0/24' }],
  );
});

test('SSH to directors is open only if the border accepts SSH', () => {
  const ports = (sshFrom: string[]) =>
    rulesOf(planOf({ border: { instanceType: 't3.small', sshFrom } }), 'director').ingress.map(
      ({ fromPort }) => fromPort,
    );
  assert.ok(!ports([]).includes(22));
  assert.ok(ports(['192.0.2.0/24']).includes(22));
});

test('every egress rule to another security group has a matching ingress rule', () => {
  const plan = planOf({ border: { instanceType: 't3.small', sshFrom: ['192.0.2.0/24'] } });
  const roleOf = (peer: unknown) =>
    /security-group-(\w+)$/.exec(
      (peer as { securityGroupId?: { $from: string } }).securityGroupId?.$from ?? '',
    )?.[1];
  let checked = 0;
  for (const from of ['border', 'director', 'worker']) {
    for (const rule of rulesOf(plan, from).egress) {
      const to = roleOf(rule.peer);
      if (to === undefined) continue;
      const isAccepted = rulesOf(plan, to).ingress.some(
        ({ peer, protocol, fromPort }) =>
          roleOf(peer) === from &&
          (protocol === '-1' || (protocol === rule.protocol && fromPort === rule.fromPort)),
      );
      assert.ok(isAccepted, `${from} → ${to} ${String(rule.protocol)} ${String(rule.fromPort)}`);
      checked++;
    }
  }
  assert.ok(checked >= 12, `${checked} rules`);
});

test('no rule is duplicated, because EC2 refuses duplicates', () => {
  for (let seed = 1; seed <= 20; seed++) {
    for (const role of ['border', 'director', 'worker']) {
      const { ingress, egress } = rulesOf(planOf(someSpec(seed)), role);
      for (const rules of [ingress, egress]) {
        const keys = rules.map((rule) => canonicalJson({ ...rule, description: undefined }));
        assert.equal(new Set(keys).size, keys.length, `${role} of ${seed}`);
      }
    }
  }
});

test('the border can reach Temporal on the configured port', () => {
  const egress = (address: string) =>
    rulesOf(planOf({}, { temporal: { address, namespace: 'zonewright' } }), 'border').egress;
  assert.ok(egress('t.example.com:17233').some(({ fromPort }) => fromPort === 17_233));
  assert.equal(egress('t.example.com:443').filter(({ fromPort }) => fromPort === 443).length, 1);
});

test('the plan creates no NS records if delegation is manual or the parent hosted zone is external', () => {
  const facts = zoneFacts();
  delete (facts as { environmentHostedZoneId?: string }).environmentHostedZoneId;
  for (const plan of [planZone(zoneSpec(), facts, nodeUserData), planOf({ dns: { delegation: 'manual' } })]) {
    assert.ok(!plan.steps.some(({ step }) => step === 'dns/delegation'));
    const gate = plan.gates.find((each) => each.gate === 'delegation');
    assert.ok(gate?.gate === 'delegation' && gate.byHand);
  }
});

test('the delegation set is shared by the account and outlives the zone', () => {
  const [one, other] = [planOf(), planOf({ zone: 9 })].map((plan) => stepOf(plan, 'dns/delegation-set'));
  assert.deepEqual(one?.plan, other?.plan);
  assert.equal(one?.shared, true);
  assert.deepEqual(
    planOf()
      .steps.filter((step) => step.shared)
      .map(({ step }) => step),
    ['dns/delegation-set'],
  );
});

test("certificates are signed for the machine's planned role and instance", () => {
  for (const step of stepsOf(planOf(), 'machine-certificates')) {
    const facts = resolveOutputs(
      step.plan.facts,
      new Map([[step.step.replace('certificates', 'instance'), { id: 'i-0a' }]]),
    );
    const { role, instanceId } = parse(machineFactsSchema, facts, step.step);
    assert.equal(role, step.role);
    assert.equal(instanceId, 'i-0a');
  }
});

test("the plan's health and delegation checks refer to existing steps", () => {
  const plan = planOf(someSpec(7));
  const names = new Set(plan.steps.map(({ step }) => step));
  for (const gate of plan.gates) {
    for (const step of gate.after) assert.ok(names.has(step), step);
    if (gate.gate === 'health') {
      for (const step of [...gate.nodes, ...Object.values(gate.publicNames)])
        assert.ok(names.has(step), step);
    } else assert.ok(names.has(gate.nameServersOf));
  }
});

test('user data contains no outputs of other steps and no secrets', () => {
  for (const { plan } of stepsOf(planOf(), 'instance')) {
    assert.equal(typeof plan.userData, 'string');
    assert.doesNotMatch(String(plan.userData), /\$from|PRIVATE KEY|secret/i);
  }
});

test('formatZonePlan() shows addresses, machines, counts, costs, waits and the hash', async () => {
  const plan = planOf();
  const text = formatZonePlan(plan, monthlyCosts(plan.steps, plan.region, await readPrices()));
  for (const expected of [
    'Zone zone03.prod.example.com in us-east-1, account 123456789012',
    'VPC       172.16.6.0/23',
    'costs     about $126 a month: 3 instances $76, ',
    'private-c  172.16.7.64/26   us-east-1c',
    /worker-0 +t3\.medium +us-east-1a +172\.16\.6\.212 +pods 10\.64\.0\.0\/24/,
    /DNS: 3 to create, 1 shared with other zones/,
    /6 × subnet/,
    'NS records written by this plan',
    `${plan.steps.length} steps, plan ${plan.hash.slice(0, 12)}`,
  ]) {
    if (typeof expected === 'string') assert.ok(text.includes(expected), `${expected}\n${text}`);
    else assert.match(text, expected);
  }
  const counted = [...text.matchAll(/: (\d+) to create(?:, (\d+) shared)?/g)].map(
    ([, made, shared = '0']) => Number(made) + Number(shared),
  );
  assert.equal(
    counted.reduce((sum, count) => sum + count, 0),
    plan.steps.length,
  );
});

test('formatZonePlan() names versions, ports, roles, labels and tags', async () => {
  const plan = planOf({
    labels: { tier: 'a' },
    tags: { team: 'b' },
    border: { instanceType: 't3.small', publicPorts: [6379] },
  });
  const text = formatZonePlan(plan, monthlyCosts(plan.steps, plan.region, await readPrices()), {
    version: '1.36.3',
  });
  const block = (title: string) => text.split('\n\n').find((one) => one.startsWith(title)) ?? '';
  assert.match(
    block('Zone'),
    /^ {2}versions {2}Kubernetes 1\.36\.3, etcd 3\.7\.3, containerd 2\.3\.4 \(in the built-in recipe, on EC2\)$/m,
  );
  assert.match(block('Ports'), /^ {2}\+ border: tcp 6379 from 0\.0\.0\.0\/0/m);
  assert.match(block('Ports'), /^ {2}\+ director: tcp 6443 from workers/m);
  assert.match(block('Roles'), /^ {2}\+ worker: s3 .*GetObject/m);
  assert.match(block('Labels and tags'), /worker-0: tier=a\n {2}\+ AWS tags: team=b/);
});
