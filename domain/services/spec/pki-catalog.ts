/**
 * Converts a Promenade PKI catalog: each certificate either is built into a zone's machines, or becomes an entry of
 * `service_credentials`. https://docs.airshipit.org/promenade/configuration/pki-catalog.html
 */
import { z } from 'zod';
import { credentialSchema, EXTRA_SAN_PATTERN } from './credentials.ts';

export const PKI_CATALOG_SCHEMA = 'promenade/PKICatalog/v1';

const names = z.array(z.string()).default([]);
const description = z.string().optional();
const certificate = z.strictObject({
  document_name: z
    .string({ error: 'a name' })
    .refine((name) => credentialSchema.shape.name.safeParse(name).success, {
      error: 'a name of up to 63 characters: a-z and 0-9, with ".", "_" or "-" between them',
    }),
  description,
  common_name: z.string({ error: 'a name' }),
  hosts: names,
  groups: names,
  kubernetes_service_names: names,
});
export type CatalogCertificate = z.output<typeof certificate>;

export const catalogSchema = z.object({
  data: z.strictObject({
    certificate_authorities: z
      .record(z.string(), z.strictObject({ description, certificates: z.array(certificate).default([]) }))
      .default({}),
    keypairs: z.array(z.strictObject({ name: z.string(), description })).default([]),
  }),
});

export interface ConvertedCertificate {
  /** `<authority>/<document_name>`, or the name of a key pair. */
  readonly document: string;
  /** A description of what replaces the catalog entry in a zone. */
  readonly becomes: string;
  /** The entry to add to `service_credentials` of the service that used it. */
  readonly credential?: z.input<typeof credentialSchema>;
  /** The names and groups of the original that the replacement lacks. */
  readonly without: readonly string[];
}

/** Maps CA and common name to a certificate of `domain/machines/certificates.ts`. The first match applies. */
const BUILT_IN: readonly (readonly [authority: RegExp, commonName: RegExp, becomes: string])[] = [
  [/^(kubernetes|kubelet)$/, /^system:node:/, 'kubelet-client and kubelet-server of each worker'],
  [/^kubernetes$/, /^(kube-)?apiserver$/, 'apiserver of each director'],
  [/^kubernetes$/, /^system:kube-scheduler$/, 'scheduler of each director'],
  [/^kubernetes$/, /^system:kube-controller-manager$/, 'controller-manager of each director'],
  [/^kubernetes$/, /^system:kube-proxy$/, 'kube-proxy of each worker'],
  [
    /^kubernetes$/,
    /./,
    'no long-lived certificate: users run "zonewright zone kubeconfig", and pods use a service account',
  ],
  [/^kubelet$/, /./, 'apiserver-kubelet-client of each director'],
  [/^kubernetes-etcd$/, /^(kube-)?apiserver$/, 'apiserver-etcd-client of each director'],
  [/^kubernetes-etcd$/, /^anchor$/, 'operator-etcd-client of each border'],
  [/^kubernetes-etcd$/, /./, 'etcd-server of each director'],
  [/^kubernetes-etcd-peer$/, /./, 'etcd-peer of each director'],
  [/^kubernetes-agg-api$/, /./, 'front-proxy-client of each director'],
  [/^calico-etcd(-peer)?$/, /./, 'nothing: the VPC routes pods'],
];

export const convertCatalog = ({ data }: z.output<typeof catalogSchema>): ConvertedCertificate[] => [
  ...Object.entries(data.certificate_authorities).flatMap(([authority, { certificates }]) =>
    certificates.map((one) => converted(authority, one)),
  ),
  ...data.keypairs.map(({ name }) => ({
    document: name,
    becomes:
      name === 'service-account'
        ? "the zone's service account signing key"
        : `a secret: "zonewright secret set ${name}"`,
    without: [],
  })),
];

function converted(authority: string, one: CatalogCertificate): ConvertedCertificate {
  const { document_name: name, common_name: commonName, groups, kubernetes_service_names: services } = one;
  const document = `${authority}/${name}`;
  const hosts = one.hosts.filter((host) => !['localhost', '127.0.0.1'].includes(host));
  const [, , own] = BUILT_IN.find(([by, called]) => by.test(authority) && called.test(commonName)) ?? [];
  if (own !== undefined) return { document, becomes: own, without: hosts };
  // A zone signs certificates only for names under zone.local.
  const isShort = (host: string) => EXTRA_SAN_PATTERN.test(host) && !host.includes('.');
  const short = [...hosts, ...services.map((service) => service.replace(/\..*/, ''))].filter(isShort);
  const serves = one.hosts.length + services.length > 0;
  return {
    document,
    becomes: `credentials of a service${short.map((host) => `, ${host}.zone.local`).join('')}`,
    credential: serves
      ? { name, server_cert_mode: 'both', extra_san: [...new Set(short)] }
      : { name, enable_server: false },
    without: [
      `CN ${commonName}`,
      ...groups.map((group) => `group ${group}`),
      ...hosts.filter((host) => !isShort(host)),
      ...services,
    ],
  };
}
