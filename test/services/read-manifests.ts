/** Reads Kubernetes objects as the CLI reads a file of them. */
import { stringify } from 'yaml';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import { servicesFromDocument, servicesWrittenIn } from '../../planning/services/read-services.ts';

export const asYaml = (objects: readonly object[]): string =>
  objects.map((one) => stringify(one)).join('---\n');

export async function read(
  objects: readonly object[],
  { namespace = 'shop', texts = new Map<string, string>(), key = 'key' } = {},
): Promise<ServicesSpec> {
  const bundles = {
    digestKey: async () => key,
    add: (digest: string, text: string) => void texts.set(digest, text),
  };
  const written = await servicesWrittenIn(Buffer.from(asYaml(objects)), 'app.yaml', {
    namespace,
    bundles,
  });
  return servicesFromDocument(written, 'app.yaml');
}
