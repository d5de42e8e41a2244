/** Tools whose absence skips a test or a benchmark. */
import { ToolUnavailableError } from '../tool.ts';
import { type ToolName, type ToolOptions, obtainToolByName } from '../index.ts';

/** Tools that only a benchmark or a skippable check needs. The six main workflows need none of them. */
export const OPTIONAL_TOOLS: readonly ToolName[] = [
  'add-ons',
  'argo-rollouts',
  'chromium',
  'compose-spec',
  'docker-compose',
  'etcd-3.4',
  'etcd-3.5',
  'etcd-3.6',
  'kubeadm',
  'kubernetes-e2e',
  'kubernetes-e2e-images',
  'metrics-server',
  'minio',
  'ministack',
  'nginx',
  'packer',
  'podman',
  'postgresql',
  'promtool',
  'slim-root',
  'temporal-server',
  'temporal-sql-tool',
  'temporal-ui',
  'traefik',
  'wrk',
  'zlint',
];

/** Like `obtainToolByName`, but returns a one-line reason instead of throwing if the tool is unavailable. */
export async function obtainOptionalTool(
  name: ToolName,
  options: ToolOptions = {},
): Promise<{ readonly path: string } | { readonly unavailable: string }> {
  try {
    return { path: await obtainToolByName(name, options) };
  } catch (error) {
    if (!(error instanceof ToolUnavailableError)) throw error;
    const lines = error.message.split('\n').filter((line) => !line.includes('go: downloading'));
    return { unavailable: lines.map((line) => line.trim()).join(' | ') };
  }
}
