/** Draws the kubectl and Helm commands with which a team could have built a namespace. */
import { createHash } from 'node:crypto';
import { podTemplate, workload, yamlOf } from './objects-fixture.ts';

/** A line for kubectl or Helm, whose arguments have no spaces, and its standard input. */
export type Command = readonly [line: string, input?: string];
type Pick = <T>(...choices: readonly T[]) => T;

/** The cluster-scoped objects that the namespaces refer to. */
export const PRIORITY_CLASS = yamlOf('PriorityClass scheduling.k8s.io/v1', 'batch', 'value: 10');

export const CHART = {
  'Chart.yaml': '{ apiVersion: v2, name: shop, version: 1.0.0 }',
  'values.yaml': '{ colour: green, sale: true }',
  'templates/all.yaml': [
    yamlOf('ServiceAccount', 'shop', 'imagePullSecrets: [{ name: of-chart }]'),
    yamlOf('Service', 'shop', 'spec: { selector: { app: shop }, ports: [{ port: 80 }] }'),
    workload('Deployment', 'shop', 'shop', 'serviceAccountName: shop', 'shop:{{ .Values.colour }}'),
    yamlOf(
      'ConfigMap',
      'shop',
      'data: { colour: "{{ .Values.colour }}"{{ if .Values.sale }}, sale: "yes"{{ end }} }',
    ),
  ].join(''),
};

const apply = (pick: Pick, yaml: string): Command => [
  `kubectl ${pick('create', 'apply', 'apply --server-side')} -f -`,
  yaml,
];
const patch = (object: string, fields: object): Command => [
  `kubectl patch ${object} -p ${JSON.stringify(fields)}`,
];

type Recipes = Readonly<Record<string, (pick: Pick) => Command[]>>;

/** These come first, so that every pod of the original was admitted under them. */
const RULES: Recipes = {
  'default account': (pick) => [
    pick(
      patch('sa default', { imagePullSecrets: [{ name: 'registry' }] }),
      patch('sa default', { automountServiceAccountToken: false }),
      patch('sa default', { secrets: [{ name: 'git' }] }),
      ['kubectl annotate sa default eks.amazonaws.com/role-arn=arn:aws:iam::1:role/a'],
      [
        'kubectl apply --server-side -f -',
        yamlOf('ServiceAccount', 'default', 'imagePullSecrets: [{ name: a }]'),
      ],
    ),
  ],
  'other account': (pick) => [
    ['kubectl create sa robot'],
    patch(
      'sa robot',
      pick<object>({}, { imagePullSecrets: [{ name: 'robot' }] }, { automountServiceAccountToken: false }),
    ),
    [`kubectl create role reader --verb=get --resource=${pick('pods', 'secrets')}`],
    [
      `kubectl create rolebinding reader ${pick('--role=reader', '--clusterrole=cluster-admin')} --serviceaccount=NAMESPACE:robot`,
    ],
  ],
  'pod security': (pick) => [
    [`kubectl label ns NAMESPACE pod-security.kubernetes.io/${pick('enforce=baseline', 'warn=restricted')}`],
  ],
  'limit range': (pick) => [
    apply(
      pick,
      yamlOf(
        'LimitRange',
        'limits',
        `spec: { limits: [{ type: Container, max: { cpu: 2 }, default: { cpu: ${pick('100m', '250m')} } }] }`,
      ),
    ),
    [`kubectl create quota compute --hard=limits.cpu=${pick(20, 40)},count/deployments.apps=20`],
  ],
  'full quota': (pick) => [
    apply(
      pick,
      yamlOf(
        'ResourceQuota',
        'batch',
        `spec: { hard: { pods: ${pick(1, 2)} },
      scopeSelector: { matchExpressions: [{ scopeName: PriorityClass, operator: In, values: [batch] }] } }`,
      ),
    ),
  ],
};

const CONTENT: Recipes = {
  'full quota': (pick) => [
    apply(
      pick,
      workload('Deployment', 'batch', 'batch', 'priorityClassName: batch').replace(
        'spec: {',
        'spec: { replicas: 4,',
      ),
    ),
  ],
  deployment: (pick) => [
    [`kubectl create deployment web --image=web:1 --replicas=${pick(1, 2)}`],
    [
      `kubectl expose deployment web --port=80 ${pick('--type=ClusterIP', '--type=NodePort', '--cluster-ip=None')}`,
    ],
    ['kubectl create ingress web --rule=shop.example.com/*=web:80'],
    [
      pick(
        'kubectl create pdb web --selector=app=web --min-available=1',
        'kubectl autoscale deployment web --max=3',
      ),
    ],
  ],
  'paused deployment': () => [['kubectl create deployment paused --image=web:1 --replicas=2']],
  orphans: () => [['kubectl create deployment orphan --image=web:1']],
  'stateful set': (pick) => [
    apply(
      pick,
      workload('StatefulSet', 'db').replace(
        'spec: {',
        `spec: { volumeClaimTemplates: [{ metadata: { name: data },
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }],`,
      ),
    ),
  ],
  jobs: (pick) => [
    ['kubectl create cronjob report --image=job:1 --schedule=@yearly'],
    apply(
      pick,
      yamlOf(
        'Job batch/v1',
        'import',
        `spec: { suspend: ${pick(true, false)}, ${podTemplate('import', 'restartPolicy: Never')} }`,
      ),
    ),
  ],
  'bare pod': (pick) => [[`kubectl run debug --image=debug:1 --restart=${pick('Never', 'Always')}`]],
  configuration: (pick) => [
    [`kubectl create configmap ${pick('empty', 'look --from-literal=colour=green')}`],
    [
      `kubectl create secret ${pick('generic empty', 'docker-registry registry --docker-username=a --docker-password=b')}`,
    ],
    apply(pick, yamlOf('ConfigMap', 'frozen', 'immutable: true, binaryData: { a: AP8= }')),
    apply(pick, yamlOf('NetworkPolicy networking.k8s.io/v1', 'deny', 'spec: { podSelector: {} }')),
  ],
  token: (pick) => [
    apply(
      pick,
      yamlOf(
        'Secret',
        'token',
        'type: kubernetes.io/service-account-token',
        'annotations: { kubernetes.io/service-account.name: default }',
      ),
    ),
  ],
  'outside service': (pick) => [
    ['kubectl create service externalname mail --external-name=mail.example.com'],
    apply(
      pick,
      yamlOf('Service', 'legacy', 'spec: { ports: [{ port: 5432 }] }') +
        yamlOf(
          'Endpoints',
          'legacy',
          'subsets: [{ addresses: [{ ip: 192.0.2.7 }], ports: [{ port: 5432 }] }]',
        ),
    ),
  ],
  chart: (pick) => [
    [`helm install shop chart --server-side=${pick(true, false)}`],
    ...pick<Command[]>([], [['helm upgrade shop chart --set=team=a']]),
  ],
};

/** These follow once the controllers have created the pods. */
const LATER: Recipes = {
  'paused deployment': (pick) => [
    ['kubectl rollout pause deployment paused'],
    ...pick<Command[]>([], [['kubectl set image deployment/paused web=web:2']]),
  ],
  orphans: (pick) => [
    ['kubectl delete deployment orphan --cascade=orphan'],
    ...pick<Command[]>([], [['kubectl delete replicaset --selector=app=orphan --cascade=orphan']]),
  ],
  'lowered quota': (pick) => [
    [`kubectl create quota lowered --hard=${pick('count/deployments.apps', 'configmaps', 'services')}=0`],
  ],
};

/** Returns the names of the drawn recipes, and their commands in three stages. The same seed gives the same commands. */
export function drawNamespace(seed: number) {
  const pickFor = (name: string): Pick => {
    let draws = 0;
    return (...choices) =>
      choices[
        createHash('sha256').update(`${seed} ${name} ${draws++}`).digest().readUInt32BE() % choices.length
      ]!;
  };
  const names = Object.keys({ ...RULES, ...CONTENT, ...LATER }).filter((name) =>
    pickFor(name)(true, true, false),
  );
  const stages = [RULES, CONTENT, LATER].map((recipes, stage) =>
    names.flatMap((name) => recipes[name]?.(pickFor(`${name} ${stage}`)) ?? []),
  );
  return { names, stages };
}
