/** The registry of external programs and files that images, the sandbox and the tests need. */
import { addOns } from './development/add-ons.ts';
import { age } from './age.ts';
import { argoRollouts } from './development/argo-rollouts.ts';
import { baseRootFilesystem } from './base-root.ts';
import { chromium } from './development/chromium.ts';
import { composeSpec } from './development/compose.ts';
import { dockerCompose, podman, slimRootFilesystem } from './development/container-engine.ts';
import { containerd, officialContainerd } from './containerd.ts';
import { coredns } from './coredns.ts';
import { debianPackages, qemu, debianPackagesForTests } from './debian-packages.ts';
import { type ToolLocation, locateTool, obtainTool } from './engine.ts';
import { etcd, etcdctl, etcdutl } from './etcd.ts';
import { exampleImages } from './development/example-images.ts';
import { etcd34, etcd35, etcd36, kubeadm, minio } from './development/existing-clusters.ts';
import { go } from './go.ts';
import { haproxy } from './haproxy.ts';
import { helm } from './helm.ts';
import { java } from './development/java.ts';
import { rootFilesystemWithKernel } from './development/kernel-root.ts';
import { kubernetesTools, SANDBOX_KUBERNETES } from './kubernetes.ts';
import { kubernetesE2e, kubernetesE2eImages } from './development/kubernetes-e2e.ts';
import { maven } from './development/maven.ts';
import { metricsServer } from './development/metrics-server.ts';
import { ministack } from './development/ministack.ts';
import { moto } from './moto.ts';
import {
  alertmanager,
  alertmanagerTemplates,
  journalUpload,
  nodeExporter,
  prometheus,
  victoriaLogs,
  vlagent,
} from './monitoring.ts';
import { node } from './node.ts';
import { oauth2Proxy } from './oauth2-proxy.ts';
import { packer } from './development/packer.ts';
import { lego, pebble } from './lego.ts';
import { promtool } from './promtool.ts';
import { skopeo } from './skopeo.ts';
import { temporal } from './temporal.ts';
import { postgresql, temporalServer, temporalSqlTool } from './development/temporal-cluster.ts';
import { temporalTestServer } from './development/temporal-test-server.ts';
import { type ObtainOptions, type Tool, ToolUnavailableError } from './tool.ts';
import { unbound } from './unbound.ts';
import { versitygw } from './versitygw.ts';
import { zlint } from './development/zlint.ts';

export type { ObtainOptions, ToolProgress, Tool } from './tool.ts';
export { SANDBOX_KUBERNETES } from './kubernetes.ts';
export { createProgressEstimator } from './progress-estimate.ts';
export { ToolUnavailableError } from './tool.ts';

export const TOOLS = {
  go,
  temporal,
  'temporal-test-server': temporalTestServer,
  'temporal-server': temporalServer,
  'temporal-sql-tool': temporalSqlTool,
  postgresql,
  java,
  maven,
  etcd,
  etcdctl,
  etcdutl,
  'etcd-3.4': etcd34,
  'etcd-3.5': etcd35,
  'etcd-3.6': etcd36,
  kubeadm,
  minio,
  ...kubernetesTools(SANDBOX_KUBERNETES),
  versitygw,
  moto,
  ministack,
  coredns,
  'oauth2-proxy': oauth2Proxy,
  unbound,
  haproxy,
  node,
  'debian-packages': debianPackages,
  'test-packages': debianPackagesForTests,
  'base-root': baseRootFilesystem,
  'kernel-root': rootFilesystemWithKernel,
  qemu,
  containerd,
  'official-containerd': officialContainerd,
  chromium,
  'compose-spec': composeSpec,
  podman,
  'docker-compose': dockerCompose,
  'slim-root': slimRootFilesystem,
  zlint,
  promtool,
  prometheus,
  lego,
  pebble,
  alertmanager,
  'alertmanager-templates': alertmanagerTemplates,
  'node-exporter': nodeExporter,
  'journal-upload': journalUpload,
  'victoria-logs': victoriaLogs,
  vlagent,
  'example-images': exampleImages,
  skopeo,
  age,
  helm,
  'add-ons': addOns,
  'metrics-server': metricsServer,
  'kubernetes-e2e': kubernetesE2e,
  'kubernetes-e2e-images': kubernetesE2eImages,
  'argo-rollouts': argoRollouts,
  packer,
} as const satisfies Record<string, Tool>;

export type ToolName = keyof typeof TOOLS;

export interface ToolStatus {
  readonly name: ToolName;
  readonly version: string;
  /** Absent if the tool has not been obtained yet. */
  readonly located?: ToolLocation;
  /** Why the lookup failed, such as an environment variable that points to a missing file. */
  readonly problem?: string;
}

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
  'packer',
  'podman',
  'postgresql',
  'promtool',
  'slim-root',
  'temporal-server',
  'temporal-sql-tool',
  'zlint',
];

export interface ToolOptions extends ObtainOptions {
  /** Version of the Kubernetes programs. Default: `SANDBOX_KUBERNETES`. */
  readonly kubernetes?: string;
}

const lookup = (name: string): Tool | undefined => (TOOLS as Record<string, Tool>)[name];
const obtained = new Map<string, Promise<string>>();

/**
 * Path of the tool's executable, file or folder. The tool is downloaded or built first if necessary.
 *
 * @throws {ToolUnavailableError} with the cause for each source, and what the user can do
 */
export function obtainToolByName(name: ToolName, options: ToolOptions = {}): Promise<string> {
  const { pinned, platform, kubernetes = SANDBOX_KUBERNETES } = options;
  const tool: Tool = { ...TOOLS, ...kubernetesTools(kubernetes) }[name];
  const key = JSON.stringify([name, tool.version, pinned, platform]);
  const known = obtained.get(key);
  if (known) return known;
  const path = obtainTool(tool, lookup, options);
  obtained.set(key, path);
  path.catch(() => obtained.delete(key));
  return path;
}

/** Like `obtain`, but returns a one-line reason instead of throwing if the tool is unavailable. */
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

/** Obtains tools concurrently. The first failure cancels the other downloads and builds, and is then thrown. */
export async function obtainAllTools<Name extends ToolName>(
  names: readonly Name[],
  options: ToolOptions = {},
): Promise<Record<Name, string>> {
  const failed = new AbortController();
  const signal = options.signal ? AbortSignal.any([options.signal, failed.signal]) : failed.signal;
  const pending = names.map(
    async (name) => [name, await obtainToolByName(name, { ...options, signal })] as const,
  );
  try {
    return Object.fromEntries(await Promise.all(pending)) as Record<Name, string>;
  } catch (error) {
    failed.abort();
    await Promise.allSettled(pending);
    throw error;
  }
}

/** Reports where each tool is, without obtaining any. */
export function getToolStatuses(): Promise<ToolStatus[]> {
  const names = Object.keys(TOOLS) as ToolName[];
  return Promise.all(
    names.map(async (name) => {
      const { version } = TOOLS[name];
      try {
        const located = await locateTool(TOOLS[name], lookup);
        if (located === undefined) return { name, version };
        return {
          name,
          version: located.version ?? version,
          located: { origin: located.origin, path: located.path },
        };
      } catch (error) {
        return { name, version, problem: error instanceof Error ? error.message : String(error) };
      }
    }),
  );
}
