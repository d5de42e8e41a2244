import forge from 'node-forge';

/** The subject of an X.509 certificate. */
export interface CertificateSubject {
  readonly commonName: string;
  readonly organization?: string;
}

// Use UTF8String for every value: forge's default, PrintableString, allows neither "@" nor "_".
const attribute = (name: string, value: string): forge.pki.CertificateField => ({
  name,
  value,
  valueTagClass: forge.asn1.Type.UTF8 as unknown as forge.asn1.Class,
});

export const subjectFields = ({
  commonName,
  organization,
}: CertificateSubject): forge.pki.CertificateField[] => [
  ...(organization === undefined ? [] : [attribute('organizationName', organization)]),
  attribute('commonName', commonName),
];
