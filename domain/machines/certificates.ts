import { AGENTS } from '../agents.ts';
import { enabledAgents, type Agents } from './agent.ts';
import type { AuthorityId } from '../pki/authorities.ts';
import { addressInRange, nodeName, type MachineFacts } from '../pki/facts.ts';

/** Everything that goes into a machine certificate. Only the public key is taken from the machine's signing request. */
export interface CertificateProfile {
  readonly id: string;
  readonly authority: AuthorityId;
  readonly commonName: string;
  readonly organization?: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly usages: readonly ('client' | 'server')[];
  readonly lifetimeDays: number;
  /** Path on the machine, without the `.crt` or `.key` extension. */
  readonly path: string;
  /** The user that owns the key file, which has mode 0600. */
  readonly owner: string;
  /** Once this file exists on the machine, the certificate is no longer needed and is not renewed. */
  readonly neededUntil?: string;
}

type Draft = Pick<CertificateProfile, 'authority' | 'commonName' | 'usages' | 'path' | 'owner'> &
  Partial<CertificateProfile>;

const YEAR = 365;
const KUBERNETES = '/etc/kubernetes/pki';
const ETCD = '/etc/etcd/pki';
const PKI = '/etc/zonewright/pki';

/** The group that API servers use to authenticate to kubelets. Bound to `system:kubelet-api-admin`. */
const API_SERVERS_GROUP = 'zonewright:apiservers';

/** The first director writes this file once the zone's RBAC roles are bound. */
const RBAC_BOOTSTRAP_MARKER_PATH = '/var/lib/zonewright/bootstrapped';

/**
 * Returns the profiles of all certificates that a machine needs, for its etcd and Kubernetes components and its agents.
 */
export function certificateProfiles(
  facts: MachineFacts,
  agents: Agents = AGENTS,
): readonly CertificateProfile[] {
  const servers = { director: directorDrafts, worker: workerDrafts, border: () => ({}) }[facts.role](facts);
  const drafts: Readonly<Record<string, Draft>> = { ...servers, ...agentDrafts(facts, agents) };
  return Object.entries(drafts).map(([id, draft]) => ({
    id,
    dnsNames: [],
    ipAddresses: [],
    lifetimeDays: YEAR,
    ...draft,
  }));
}

const agentDrafts = (facts: MachineFacts, agents: Agents): Readonly<Record<string, Draft>> =>
  Object.fromEntries(
    enabledAgents(facts, agents).flatMap(([, { certificates = {}, user }]) =>
      Object.entries(certificates).map(([id, certificate]) => {
        const { authority, commonName, organization, serves, file = id } = certificate(facts);
        const draft = clientOf(authority, commonName, `${PKI}/${file}`, user?.name ?? 'root');
        if (serves) return [id, { ...draft, usages: ['server'], dnsNames: [commonName] }];
        return [id, organization === undefined ? draft : { ...draft, organization }];
      }),
    ),
  );

const clientOf = (authority: AuthorityId, commonName: string, path: string, owner: string): Draft => ({
  authority,
  commonName,
  usages: ['client'],
  path,
  owner,
});

function directorDrafts(facts: MachineFacts): Readonly<Record<string, Draft>> {
  const here = { dnsNames: [nodeName(facts), 'localhost'], ipAddresses: [facts.privateIp, '127.0.0.1'] };
  const etcd = { authority: 'etcd', commonName: nodeName(facts), ...here, owner: 'etcd' } as const;
  const discovery = { ...etcd, authority: 'discovery', owner: 'etcd-discovery' } as const;
  return {
    // etcd's gRPC gateway connects to etcd with the serving certificate, so that needs client usage too.
    'etcd-server': { ...etcd, usages: ['server', 'client'], path: `${ETCD}/server` },
    'etcd-peer': { ...etcd, usages: ['server', 'client'], path: `${ETCD}/peer` },
    'apiserver-etcd-client': clientOf(
      'etcd',
      'kube-apiserver',
      `${KUBERNETES}/apiserver-etcd-client`,
      'kube',
    ),
    apiserver: apiServerDraft(facts),
    'apiserver-kubelet-client': {
      ...clientOf(
        'kubernetes',
        'kube-apiserver-kubelet-client',
        `${KUBERNETES}/apiserver-kubelet-client`,
        'kube',
      ),
      organization: API_SERVERS_GROUP,
    },
    'front-proxy-client': clientOf(
      'front-proxy',
      'front-proxy-client',
      `${KUBERNETES}/front-proxy-client`,
      'kube',
    ),
    'controller-manager': controllerDraft('controller-manager'),
    scheduler: controllerDraft('scheduler'),
    // Used only to create the first RBAC bindings, which on an empty cluster only system:masters can do.
    'bootstrap-admin': {
      ...clientOf('kubernetes', 'zonewright:bootstrap', `${KUBERNETES}/bootstrap-admin`, 'root'),
      organization: 'system:masters',
      lifetimeDays: 1,
      neededUntil: RBAC_BOOTSTRAP_MARKER_PATH,
    },
    // These two certificates match no etcd user, so they grant access only until authentication is enabled.
    'discovery-server': { ...discovery, usages: ['server', 'client'], path: `${PKI}/discovery-server` },
    'discovery-peer': { ...discovery, usages: ['server', 'client'], path: `${PKI}/discovery-peer` },
  };
}

/**
 * The API server's serving certificate, including the DNS names that in-cluster clients use:
 * https://kubernetes.io/docs/setup/best-practices/certificates/
 */
function apiServerDraft(facts: MachineFacts): Draft {
  return {
    authority: 'kubernetes',
    commonName: 'kube-apiserver',
    dnsNames: [
      'kubernetes',
      'kubernetes.default',
      'kubernetes.default.svc',
      'kubernetes.default.svc.cluster.local',
      nodeName(facts),
      `director-${facts.slot}.zone.local`,
      'director.zone.local',
      `director-${facts.slot}.${facts.domain}`,
      `director.${facts.domain}`,
      'localhost',
    ],
    ipAddresses: [facts.privateIp, addressInRange(facts.serviceCidr, 1), '127.0.0.1'],
    usages: ['server'],
    path: `${KUBERNETES}/apiserver`,
    owner: 'kube',
  };
}

const controllerDraft = (name: string): Draft =>
  clientOf('kubernetes', `system:kube-${name}`, `${KUBERNETES}/${name}`, 'kube');

function workerDrafts(facts: MachineFacts): Readonly<Record<string, Draft>> {
  const name = nodeName(facts);
  const node = { commonName: `system:node:${name}`, organization: 'system:nodes' };
  return {
    'kubelet-client': { ...clientOf('kubernetes', '', `${KUBERNETES}/kubelet-client`, 'root'), ...node },
    'kubelet-server': {
      authority: 'kubernetes',
      ...node,
      dnsNames: [name],
      ipAddresses: [facts.privateIp],
      usages: ['server'],
      path: `${KUBERNETES}/kubelet-server`,
      owner: 'root',
    },
    'kube-proxy': clientOf('kubernetes', 'system:kube-proxy', `${KUBERNETES}/kube-proxy`, 'root'),
  };
}
