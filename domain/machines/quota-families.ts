/**
 * The groups of instance families that share a vCPU quota. Each group has one quota for each market.
 * https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-instance-quotas.html
 */
export interface QuotaFamily {
  readonly name: string;
  readonly types: RegExp;
  /** The code of the on-demand quota in Service Quotas. */
  readonly onDemand: string;
  /** Absent if EC2 has no spot instances of these families. */
  readonly spot?: string;
}

export const STANDARD_FAMILIES: QuotaFamily = {
  name: 'standard',
  types: /^([acdhimrtz]|im|is)\d/,
  onDemand: 'L-1216C47A',
  spot: 'L-34B43A08',
};

export const QUOTA_FAMILIES: readonly QuotaFamily[] = [
  STANDARD_FAMILIES,
  { name: 'G and VT', types: /^(g|gr|vt)\d/, onDemand: 'L-DB2E81BA', spot: 'L-3819A6DF' },
  { name: 'P', types: /^p\d/, onDemand: 'L-417A185B', spot: 'L-7212CCBC' },
  { name: 'X', types: /^x\d/, onDemand: 'L-7295265B', spot: 'L-E3A00192' },
  { name: 'F', types: /^f\d/, onDemand: 'L-74FC7D96', spot: 'L-88CF9481' },
  { name: 'Inf', types: /^inf\d/, onDemand: 'L-1945791B', spot: 'L-B5D1601B' },
  { name: 'Trn', types: /^trn\d/, onDemand: 'L-2C3B7624', spot: 'L-6B0D517C' },
  { name: 'DL', types: /^dl\d/, onDemand: 'L-6E869C2A', spot: 'L-85EED4F7' },
  { name: 'HPC', types: /^hpc\d/, onDemand: 'L-F7808C92' },
  { name: 'High Memory', types: /^u[-\d]/, onDemand: 'L-43DA4232' },
];

/** Returns nothing for a Mac, whose quota counts hosts, and for a family that is newer than this list. */
export const quotaFamilyOf = (instanceType: string): QuotaFamily | undefined =>
  QUOTA_FAMILIES.find(({ types }) => types.test(instanceType));
