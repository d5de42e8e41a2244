import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import {
  routingDefinitionKey,
  discoveryMemberKey,
  parseNodeKey,
  instanceRegistrationKey,
} from '../../domain/discovery/keys.ts';
import { readServices, serviceRouteEtcdEntries } from '../../domain/discovery/layout.ts';
import { buildRoutesFromRegistrations } from '../../domain/discovery/projection.ts';
import { nextRoutingTable, EXPIRED_NODE_LEASE_GRACE_MS } from '../../domain/discovery/routing-table.ts';
import type {
  EtcdEntry,
  DiscoveryMember,
  ServiceRoute,
  ServiceRoutes,
} from '../../domain/discovery/values.ts';

const entry = (key: string, value: unknown, created = 1): EtcdEntry => ({
  key,
  value: typeof value === 'string' ? value : JSON.stringify(value),
  created,
});
const at = (address: string) => ({ address, pod: 'web-1', uid: 'u' });
const MEMBERS = [
  entry(discoveryMemberKey('a'), { podCidr: '10.64.0.0/24', instanceId: 'i-1', name: 'worker-0' }),
  entry(discoveryMemberKey('b'), { podCidr: '10.64.1.0/24', instanceId: 'i-2', name: 'worker-1' }),
];
const WEB = entry(routingDefinitionKey('web'), {
  scheme: 'http',
  port: 8080,
  publicNames: ['shop.example.com'],
});
const projected = (
  registrations: readonly EtcdEntry[],
  definitions: readonly EtcdEntry[] = [WEB],
  current: ServiceRoutes = new Map(),
) => {
  const { services, problems, live } = buildRoutesFromRegistrations(
    registrations,
    MEMBERS,
    definitions,
    current,
  );
  return { services: Object.fromEntries(services), problems, live: [...live] };
};

test('unreadable entries are reported and are not treated as deleted', () => {
  const { unread, problems } = buildRoutesFromRegistrations(
    [],
    [...MEMBERS, entry(discoveryMemberKey('c'), '{"podCidr":')],
    [WEB, entry(routingDefinitionKey('db'), { scheme: 'gopher' })],
    new Map(),
  );
  assert.deepEqual([[...unread.services], [...unread.members]], [['db'], ['c']]);
  assert.deepEqual(
    problems.map(({ key }) => key),
    [discoveryMemberKey('c'), routingDefinitionKey('db')],
  );
});

suite('node keys', () => {
  for (const [key, reason] of [
    ['/other/a/web/1', 'it is not below /nodes/'],
    ['/nodes/a/web', 'expected /nodes/<node>/<service>/<number>'],
    ['/nodes/a', 'expected /nodes/<node>/<service>/<number>'],
    ['/nodes/a/web/1/more', 'expected /nodes/<node>/<service>/<number>'],
    ['/nodes/A!/web/1', '"A!" is not the name of a node'],
    ['/nodes//web/1', '"" is not the name of a node'],
    ['/nodes/a/Web/1', '"Web" is not the name of a service'],
    ['/nodes/a/we\nb/1', '"we\nb" is not the name of a service'],
    ['/nodes/a/web/01', '"01" is not the number of an instance'],
    ['/nodes/a/web/-1', '"-1" is not the number of an instance'],
    ['/nodes/a/web/', '"" is not the number of an instance'],
    ['/nodes/a/web/1e3', '"1e3" is not the number of an instance'],
  ] as const) {
    test(`${JSON.stringify(key)} is malformed`, () => {
      assert.deepEqual(parseNodeKey(key), { kind: 'malformed', reason });
    });
  }

  test('an instance key is distinguished from the agent key, even for a service named "agent"', () => {
    assert.deepEqual(parseNodeKey(instanceRegistrationKey('a', 'agent', 0)), {
      kind: 'instance',
      node: 'a',
      service: 'agent',
      number: 0,
    });
    assert.deepEqual(parseNodeKey('/nodes/a/agent'), { kind: 'agent', node: 'a' });
  });
});

suite('projection', () => {
  test('registered instances are listed by number', () => {
    const { services, problems, live } = projected([
      entry('/nodes/a/agent', {}),
      entry(instanceRegistrationKey('a', 'web', 7), at('10.64.0.5:8080')),
      entry(instanceRegistrationKey('b', 'web', 8), at('10.64.1.5:8080')),
    ]);
    assert.deepEqual(services['web'], {
      scheme: 'http',
      names: ['shop.example.com'],
      hosts: { 7: '10.64.0.5:8080', 8: '10.64.1.5:8080' },
    });
    assert.deepEqual([problems, live], [[], ['a']]);
  });

  for (const [what, key, value, reason] of [
    [
      'an address of another node',
      instanceRegistrationKey('a', 'web', 1),
      at('10.64.1.5:80'),
      /outside of the node's pod range 10\.64\.0\.0\/24/,
    ],
    [
      'an address outside all pod ranges',
      instanceRegistrationKey('a', 'web', 1),
      at('169.254.169.254:80'),
      /outside/,
    ],
    [
      'an invalid octet',
      instanceRegistrationKey('a', 'web', 1),
      at('10.64.0.500:80'),
      /is not an address and port/,
    ],
    ['port 0', instanceRegistrationKey('a', 'web', 1), at('10.64.0.5:0'), /has no port/],
    ['port 70000', instanceRegistrationKey('a', 'web', 1), at('10.64.0.5:70000'), /has no port/],
    [
      'an address with a line break',
      instanceRegistrationKey('a', 'web', 1),
      at('10.64.0.5:80\n  server x 1.2.3.4:1'),
      /cannot read its value at "address"/,
    ],
    ['a value that is not JSON', instanceRegistrationKey('a', 'web', 1), 'hello', /its value is not JSON/],
    ['a value that is not an object', instanceRegistrationKey('a', 'web', 1), [], /cannot read its value/],
    [
      'an unknown node',
      instanceRegistrationKey('c', 'web', 1),
      at('10.64.0.5:80'),
      /node "c" is not a member of the zone/,
    ],
    [
      'an unknown service',
      instanceRegistrationKey('a', 'db', 1),
      at('10.64.0.5:80'),
      /service "db" is not defined/,
    ],
    ['a malformed key', '/nodes/a/web/one', at('10.64.0.5:80'), /"one" is not the number/],
  ] as const) {
    test(`${what} is skipped and reported`, () => {
      const { services, problems } = projected([
        entry(key, value),
        entry(instanceRegistrationKey('a', 'web', 2), at('10.64.0.6:80')),
      ]);
      assert.deepEqual(services['web']?.hosts, { 2: '10.64.0.6:80' });
      assert.deepEqual(
        problems.map((problem) => [problem.key, reason.test(problem.reason)]),
        [[key, true]],
      );
    });
  }

  test('a node cannot take over an instance that another live node has registered, in any order of entries', () => {
    const held = entry(instanceRegistrationKey('b', 'web', 1), at('10.64.1.5:80'), 5);
    const thief = entry(instanceRegistrationKey('a', 'web', 1), at('10.64.0.5:80'), 9);
    const reregistered = { ...held, created: 12 };
    const routed: ServiceRoute = { scheme: 'http', names: [], hosts: { 1: '10.64.1.5:80' } };
    for (const [registrations, current] of [
      [[held, thief], new Map()],
      [[thief, held], new Map()],
      // The owner's agent briefly lost its lease, and the instance is still in the routing table.
      [[thief, reregistered], new Map([['web', routed]])],
    ] as const) {
      const { services, problems } = projected(registrations, [WEB], current);
      assert.deepEqual(services['web']?.hosts, { 1: '10.64.1.5:80' });
      assert.deepEqual(
        problems.map(({ key }) => key),
        [thief.key],
      );
    }
  });

  test("a port is assigned to one service only, and the router's own ports to none", () => {
    const tcp = (name: string, hostPort: number) =>
      entry(routingDefinitionKey(name), { scheme: 'tcp', hostPort, port: 1 });
    const { services, problems } = projected([], [tcp('b', 5432), tcp('a', 5432), tcp('c', 80)]);
    assert.deepEqual(
      Object.entries(services).map(([name, { hostPort }]) => [name, hostPort]),
      [
        ['a', 5432],
        ['b', undefined],
        ['c', undefined],
      ],
    );
    assert.match(problems[0]?.reason ?? '', /port 5432 is that of service "a"/);
    assert.match(problems[1]?.reason ?? '', /port 80 is the router’s HTTP port/);
  });

  test("a service's own name is reserved for it; other names and ports stay with their current owner", () => {
    const define = (name: string, publicNames: readonly string[], hostPort?: number) =>
      entry(routingDefinitionKey(name), {
        scheme: 'http',
        publicNames,
        port: 1,
        ...(hostPort ? { hostPort } : {}),
      });
    const definitions = [
      define('api', []),
      define('new', ['www.zone03.example.com'], 5432),
      define('old', ['www.zone03.example.com', 'api.zone03.example.com', 'border.zone03.example.com'], 5432),
    ];
    const old: ServiceRoute = {
      scheme: 'http',
      hostPort: 5432,
      names: ['www.zone03.example.com'],
      hosts: {},
    };
    const { services, problems } = projected([], definitions, new Map([['old', old]]));
    assert.deepEqual(services, {
      api: { scheme: 'http', names: [], hosts: {} },
      new: { scheme: 'http', names: [], hosts: {} },
      old,
    });
    assert.deepEqual(
      problems.map(({ key, reason }) => [key.split('/').at(-1), reason]),
      [
        ['new', 'name www.zone03.example.com is that of service "old"'],
        ['new', 'port 5432 is that of service "old"'],
        ['old', 'name api.zone03.example.com is that of service "api"'],
        ['old', 'name border.zone03.example.com is that of the zone’s borders'],
      ],
    );
    // Once the owner is removed, its name and port are free.
    const after = projected([], definitions.slice(0, 2), new Map([['old', old]]));
    assert.deepEqual(after.services['new'], { ...old, hosts: {} });
  });

  test('unreadable definitions and members are reported', () => {
    const { problems } = buildRoutesFromRegistrations(
      [],
      [entry(discoveryMemberKey('x'), { podCidr: 'all' })],
      [
        entry(routingDefinitionKey('Web'), { scheme: 'http', port: 1 }),
        entry(routingDefinitionKey('db'), { scheme: 'udp', port: 1 }),
      ],
      new Map(),
    );
    assert.deepEqual(
      problems.map(({ key }) => key),
      ['/members/x', '/definitions/Web', '/definitions/db'],
    );
  });
});

suite('key layout', () => {
  const view: ServiceRoute = {
    scheme: 'tcp',
    hostPort: 5432,
    names: ['db.example.com'],
    hosts: { 10: '10.64.0.5:80', 9: '10.64.0.6:80' },
  };
  test('a service is written to the documented keys and read back', () => {
    const keys = serviceRouteEtcdEntries('db', view);
    assert.deepEqual(
      [...keys],
      [
        ['/services/db/scheme', 'tcp'],
        ['/services/db/host_port', '5432'],
        ['/services/db/hosts/9', '10.64.0.6:80'],
        ['/services/db/hosts/10', '10.64.0.5:80'],
        ['/services/db/names/0', 'db.example.com'],
      ],
    );
    const { services, problems } = readServices([...keys].map(([key, value]) => ({ key, value })));
    assert.deepEqual([Object.fromEntries(services), problems], [{ db: view }, []]);
  });

  test('invalid keys and values are skipped and reported', () => {
    const { services, problems } = readServices(
      [
        ['/services/web/scheme', 'http'],
        ['/services/web/hosts/1', 'example.com:80'],
        ['/services/web/hosts/x', '10.0.0.1:80'],
        ['/services/web/host_port', '99999'],
        ['/services/web/names/0', 'a b'],
        ['/services/web/other', '1'],
        ['/services/we b/scheme', 'http'],
        ['/services/lost/hosts/1', '10.0.0.1:80'],
      ].map(([key = '', value = '']) => ({ key, value })),
    );
    assert.deepEqual(Object.fromEntries(services), { web: { scheme: 'http', names: [], hosts: {} } });
    assert.equal(problems.length, 7);
  });
});

suite('the next routing table', () => {
  const members = new Map<string, DiscoveryMember>([
    ['a', { podCidr: '10.64.0.0/24', instanceId: 'i-1', name: 'worker-0' }],
    ['b', { podCidr: '10.64.1.0/24', instanceId: 'i-2', name: 'worker-1' }],
  ]);
  const view = (hosts: Record<number, string>): ServiceRoute => ({ scheme: 'http', names: [], hosts });
  const A = '10.64.0.5:80';
  const B = '10.64.1.5:80';
  const NOW = 1_000_000;
  const ago = (ms: number) => NOW - ms;

  const cases: readonly {
    what: string;
    current: Record<number, string>;
    wanted: Record<number, string> | undefined;
    live: readonly string[];
    silent?: Record<string, number>;
    unread?: { readonly services?: readonly string[]; readonly members?: readonly string[] };
    hosts: Record<number, string> | undefined;
    frozen?: boolean;
    lookAt?: number;
  }[] = [
    { what: 'adds a newly registered instance', current: {}, wanted: { 1: A }, live: ['a'], hosts: { 1: A } },
    {
      what: 'drops a deregistered instance at once',
      current: { 1: A, 2: B },
      wanted: { 2: B },
      live: ['a', 'b'],
      hosts: { 2: B },
    },
    {
      what: 'keeps the instances of an unresponsive node during the grace period',
      current: { 1: A, 2: B },
      wanted: { 2: B },
      live: ['b'],
      silent: { a: ago(1000) },
      hosts: { 1: A, 2: B },
      lookAt: NOW + EXPIRED_NODE_LEASE_GRACE_MS - 1000,
    },
    {
      what: 'drops the instances of an unresponsive node after the grace period',
      current: { 1: A, 2: B },
      wanted: { 2: B },
      live: ['b'],
      silent: { a: ago(EXPIRED_NODE_LEASE_GRACE_MS) },
      hosts: { 2: B },
    },
    {
      what: 'keeps all instances indefinitely if all nodes are unresponsive',
      current: { 1: A, 2: B },
      wanted: {},
      live: [],
      silent: { a: ago(EXPIRED_NODE_LEASE_GRACE_MS * 9), b: ago(EXPIRED_NODE_LEASE_GRACE_MS * 9) },
      hosts: { 1: A, 2: B },
      frozen: true,
    },
    {
      what: 'keeps the last instance of a service even if it was deregistered',
      current: { 1: A },
      wanted: {},
      live: ['a', 'b'],
      hosts: { 1: A },
      frozen: true,
    },
    {
      what: 'uses the new address of an instance that moved',
      current: { 1: A },
      wanted: { 1: B },
      live: ['b'],
      silent: { a: ago(0) },
      hosts: { 1: B },
    },
    {
      what: 'drops the instances of a node that is not a member',
      current: { 1: '10.64.9.1:80', 2: B },
      wanted: { 2: B },
      live: ['b'],
      hosts: { 2: B },
    },
    {
      what: 'keeps instances that may belong to an unreadable member',
      current: { 1: '10.64.9.1:80', 2: B },
      wanted: { 2: B },
      live: ['b'],
      unread: { members: ['c'] },
      hosts: { 1: '10.64.9.1:80', 2: B },
    },
    {
      what: 'keeps a service unchanged if its definition is unreadable',
      current: { 1: A },
      wanted: undefined,
      live: ['a'],
      unread: { services: ['web'] },
      hosts: { 1: A },
      frozen: true,
    },
    {
      what: 'drops a service whose definition was deleted',
      current: { 1: A },
      wanted: undefined,
      live: [],
      hosts: undefined,
    },
  ];
  for (const one of cases) {
    const { what, current, wanted, live, silent = {}, unread = {}, hosts, frozen = false, lookAt } = one;
    test(what, () => {
      const settled = nextRoutingTable({
        members,
        unread: { services: new Set(unread.services), members: new Set(unread.members) },
        problems: [],
        services: new Map(wanted === undefined ? [] : [['web', view(wanted)]]),
        live: new Set(live),
        current: new Map([['web', view(current)]]),
        silentSince: new Map(Object.entries(silent)),
        now: NOW,
      });
      assert.deepEqual(settled.services.get('web')?.hosts, hosts);
      assert.deepEqual([settled.frozen.has('web'), settled.lookAt], [frozen, lookAt]);
    });
  }
});
