/** What commands print with `--json` that are about certificates, as a part of `documents.ts`. */
import type { Pass } from '../../domain/access.ts';
import type { Converted } from '../../domain/services/pki-catalog.ts';

export interface CertificateDocuments {
  /** `zone kubeconfig`: the file that the zone is in now, as whom and how long; `port` is that of `zone tunnel`. */
  'kubeconfig/1': Pick<Pass, 'person' | 'may' | 'expiresAt'> & {
    readonly zone: string;
    readonly file: string;
    readonly context: string;
    readonly port: number;
    /** At that port of this computer, unless the zone's file has an `api`. */
    readonly server: string;
  };
  /** `pki convert`: what becomes of each certificate and pair of keys. */
  'converted-catalog/1': { readonly converted: readonly Converted[] };
}
