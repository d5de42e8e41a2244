/**
 * For an internal load balancer without source ranges, AWS's cloud controller opens the node port to every address. In a
 * zone without NAT the nodes have public addresses, so the API server refuses such a Service there.
 */
import { stringify } from 'yaml';
import type { MachineFile } from '../host/files.ts';

const apiVersion = 'admissionregistration.k8s.io/v1';
const name = 'zonewright-internal-services';
const annotation = (key: string): string =>
  `object.metadata.?annotations[?'service.beta.kubernetes.io/${key}'].orValue('')`;
const INTERNAL = 'aws-load-balancer-internal';
const RANGES = 'load-balancer-source-ranges';

export function internalServicesPolicy(vpcCidrs: readonly string[]): MachineFile {
  const networks = JSON.stringify([
    ...vpcCidrs,
    '10.0.0.0/8',
    '100.64.0.0/10',
    '172.16.0.0/12',
    '192.168.0.0/16',
  ]);
  const spec = {
    matchConstraints: {
      resourceRules: [
        { apiGroups: [''], apiVersions: ['v1'], resources: ['services'], operations: ['CREATE', 'UPDATE'] },
      ],
    },
    matchConditions: [
      {
        name: 'internal',
        expression: `object.spec.type == 'LoadBalancer' && !(${annotation(INTERNAL)} in ['', 'false'])`,
      },
      // The cloud controller must be able to remove its finalizer from a Service that is older than this policy.
      { name: 'not-deleted', expression: '!has(object.metadata.deletionTimestamp)' },
    ],
    variables: [
      {
        name: 'ranges',
        expression: `object.spec.?loadBalancerSourceRanges.orValue(${annotation(RANGES)}.split(','))`,
      },
    ],
    validations: [
      {
        expression: `variables.ranges.all(one, isCIDR(one.trim()) && ${networks}.exists(own, cidr(own).containsCIDR(one.trim())))`,
        message: `the nodes of this zone have public addresses, so an internal load balancer needs private spec.loadBalancerSourceRanges, such as [${vpcCidrs.join(', ')}]`,
      },
    ],
  };
  const objects = [
    { apiVersion, kind: 'ValidatingAdmissionPolicy', metadata: { name }, spec },
    {
      apiVersion,
      kind: 'ValidatingAdmissionPolicyBinding',
      metadata: { name },
      spec: { policyName: name, validationActions: ['Deny'] },
    },
  ];
  return {
    path: '/etc/kubernetes/bootstrap/internal-services.yaml',
    text: objects.map((one) => stringify(one)).join('---\n'),
  };
}
